/* Loaded into QEMU (LD_PRELOAD): takes a lock that QEMU omits.
 *
 * A nested guest that writes CR8 while an interrupt is pending, as UEFI firmware does, otherwise aborts QEMU in
 * `tcg_handle_interrupt`. This has an effect only where the emulator is a module, as in Debian 12. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <link.h>
#include <stdbool.h>
#include <string.h>

typedef void (*Handler)(void *cpu, int mask);

static int find_handler(struct dl_phdr_info *object, size_t size, void *found) {
  (void)size;
  if (!strstr(object->dlpi_name, "/accel-tcg-")) return 0;
  *(Handler *)found = dlsym(dlopen(object->dlpi_name, RTLD_LAZY | RTLD_NOLOAD), "tcg_handle_interrupt");
  return 1;
}

__attribute__((weak)) bool qemu_mutex_iothread_locked(void);
__attribute__((weak)) void qemu_mutex_lock_iothread_impl(const char *file, int line);
__attribute__((weak)) void qemu_mutex_unlock_iothread(void);

void tcg_handle_interrupt(void *cpu, int mask) {
  static Handler real;
  bool needs_lock = qemu_mutex_iothread_locked && !qemu_mutex_iothread_locked();
  if (needs_lock) qemu_mutex_lock_iothread_impl(__FILE__, __LINE__);
  if (!real) dl_iterate_phdr(find_handler, &real);
  real(cpu, mask);
  if (needs_lock) qemu_mutex_unlock_iothread();
}
