/*
 * Makes syncs slow: loaded before libc, it waits as many milliseconds as the file named by
 * LOCKSTEP_SLOW_DISK says before every fsync and fdatasync, and before every write to a file opened
 * with O_DSYNC, which is how the log syncs.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

static void wait_a_while(void) {
  const char *path = getenv("LOCKSTEP_SLOW_DISK");
  char text[16] = {0};
  int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return;
  if (read(file, text, sizeof text - 1) > 0) usleep((useconds_t)atoi(text) * 1000);
  close(file);
}

static int call(const char *name, int file) {
  int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, name);
  wait_a_while();
  return real(file);
}

int fsync(int file) { return call("fsync", file); }
int fdatasync(int file) { return call("fdatasync", file); }

static void wait_if_durable(int file) {
  int flags = fcntl(file, F_GETFL);
  if (flags >= 0 && (flags & O_DSYNC)) wait_a_while();
}

#define WRAP(name, Data, Count, Offset)                           \
  ssize_t name(int file, Data data, Count count, Offset offset) { \
    __typeof__(name) *real = dlsym(RTLD_NEXT, #name);             \
    wait_if_durable(file);                                        \
    return real(file, data, count, offset);                       \
  }

/* Whether libuv calls the names with 64 depends on how it was compiled. */
WRAP(pwrite, const void *, size_t, off_t)
WRAP(pwrite64, const void *, size_t, off64_t)
WRAP(pwritev, const struct iovec *, int, off_t)
WRAP(pwritev64, const struct iovec *, int, off64_t)
