/* Adds the seconds in SHIFT_FILE to the wall clock of each process that loads it: see clock.py.
   Monotonic clocks stay true. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

static const int64_t none;
static const volatile int64_t *shift = &none;

__attribute__((constructor)) static void map_shift(void) {
    /* The drills search the journal by the true time. */
    if (getpid() == 1 || !strncmp(program_invocation_short_name, "systemd", 7)) return;
    int before = errno, fd = open(SHIFT_FILE, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        void *mapped = mmap(nullptr, sizeof *shift, PROT_READ, MAP_SHARED, fd, 0);
        if (mapped != MAP_FAILED) shift = mapped;
        close(fd);
    }
    errno = before;
}

/* Declares `real`, the C library's function of that name. */
#define REAL(name) \
    static typeof(name) *real; \
    if (!real) real = dlsym(RTLD_NEXT, #name)

int clock_gettime(clockid_t clock, struct timespec *now) {
    REAL(clock_gettime);
    int failed = real(clock, now);
    if (!failed && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += *shift;
    return failed;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone) {
    REAL(gettimeofday);
    int failed = real(now, zone);
    if (!failed) now->tv_sec += *shift;
    return failed;
}

int timespec_get(struct timespec *now, int base) {
    return base == TIME_UTC && !clock_gettime(CLOCK_REALTIME, now) ? base : 0;
}

time_t time(time_t *copy) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return copy ? (*copy = now.tv_sec) : now.tv_sec;
}

/* The kernel waits by the true clock. A deadline past 2001 is no monotonic one. */
static struct timespec true_deadline(const struct timespec *deadline) {
    struct timespec found = *deadline;
    if (found.tv_sec > 1000000000) found.tv_sec -= *shift;
    return found;
}

#define WAIT(name, parameters, ...) \
    int name parameters { \
        REAL(name); \
        struct timespec until = true_deadline(deadline); \
        return real(__VA_ARGS__, &until); \
    }
#define DEADLINE const struct timespec *deadline

WAIT(pthread_cond_timedwait, (pthread_cond_t *c, pthread_mutex_t *m, DEADLINE), c, m)
WAIT(pthread_cond_clockwait, (pthread_cond_t *c, pthread_mutex_t *m, clockid_t k, DEADLINE), c, m, k)
WAIT(pthread_mutex_timedlock, (pthread_mutex_t *m, DEADLINE), m)
WAIT(cnd_timedwait, (cnd_t *c, mtx_t *m, DEADLINE), c, m)
WAIT(sem_timedwait, (sem_t *s, DEADLINE), s)
