// Preloaded into a member in place of a DNS server. Names under .test resolve to 127.0.0.1, except
// that the lookup of a name that begins with "dead" never ends.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **result) {
  __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
  if (name == NULL || strstr(name, ".test") == NULL) return real(name, service, hints, result);
  while (strncmp(name, "dead", 4) == 0) pause();
  return real("127.0.0.1", service, hints, result);
}
