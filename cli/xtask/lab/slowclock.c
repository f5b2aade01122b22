/* Loaded into QEMU (LD_PRELOAD): its clock runs SLOWCLOCK times slower than real time.
 *
 * An emulated CPU does little between two ticks of its timer, and the ticks of a guest within an emulated host cost most
 * of all. With a slower clock it does as much between two ticks as a real CPU, and time-outs in the machine mean again
 * what they mean on real ones. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <stdlib.h>
#include <time.h>

#define SECOND 1000000000LL

static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_ppoll)(struct pollfd *, nfds_t, const struct timespec *, const sigset_t *);
static long long start;
static double factor = 1;

static long long nanoseconds(const struct timespec *time) {
  return time->tv_sec * SECOND + time->tv_nsec;
}

static struct timespec timespec(long long nanoseconds) {
  return (struct timespec){.tv_sec = nanoseconds / SECOND, .tv_nsec = nanoseconds % SECOND};
}

__attribute__((constructor)) static void init(void) {
  real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  real_ppoll = dlsym(RTLD_NEXT, "ppoll");
  struct timespec now;
  real_clock_gettime(CLOCK_MONOTONIC, &now);
  start = nanoseconds(&now);
  const char *given = getenv("SLOWCLOCK");
  factor = given && atof(given) > 1 ? atof(given) : 1;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  /* Constructors of other libraries may ask before ours has run. */
  if (!real_clock_gettime) real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  int result = real_clock_gettime(clock, time);
  if (result == 0 && clock == CLOCK_MONOTONIC && factor > 1)
    *time = timespec(start + (long long)((nanoseconds(time) - start) / factor));
  return result;
}

int ppoll(struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *mask) {
  if (!real_ppoll) real_ppoll = dlsym(RTLD_NEXT, "ppoll");
  if (!timeout) return real_ppoll(files, count, timeout, mask);
  struct timespec longer = timespec(nanoseconds(timeout) * factor);
  return real_ppoll(files, count, &longer, mask);
}
