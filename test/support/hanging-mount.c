// Preloaded in place of an NFS mount at $TEST_MOUNT. While the file $TEST_MOUNT_HANGS exists, calls
// that open, list, link or delete below it block. With $TEST_MOUNT_SQUASHES they refuse root.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int refuses(const char *path) {
  const char *mount = getenv("TEST_MOUNT");
  if (mount == NULL || strncmp(path, mount, strlen(mount)) != 0) return 0;
  while (access(getenv("TEST_MOUNT_HANGS"), F_OK) == 0) usleep(100000);
  errno = EACCES;
  return getenv("TEST_MOUNT_SQUASHES") != NULL && geteuid() == 0;
}

#define WRAP(name, parameters, ...)                 \
  int name parameters {                             \
    int(*real) parameters = dlsym(RTLD_NEXT, #name); \
    return refuses(path) ? -1 : real(__VA_ARGS__);  \
  }

WRAP(open, (const char *path, int flags, int mode), path, flags, mode)
WRAP(open64, (const char *path, int flags, int mode), path, flags, mode)
WRAP(scandir, (const char *path, void *list, void *keep, void *order), path, list, keep, order)
WRAP(scandir64, (const char *path, void *list, void *keep, void *order), path, list, keep, order)
WRAP(link, (const char *path, const char *to), path, to)
WRAP(unlink, (const char *path), path)
