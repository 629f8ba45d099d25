// The parts of glibc 2.36 that the wheel's programs and libraries use, and that glibc 2.28 lacks.
// The programs load this library before glibc, on new systems too. It is written for x86-64.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

// Declares `next`, which is glibc's function of that name, or null.
#define FIND_NEXT(name)                  \
  static __typeof__(name)* _Atomic next; \
  static _Atomic int is_known;           \
  if (!is_known) next = dlsym(RTLD_NEXT, #name), is_known = 1

typedef void Constructor(int argc, char** argv, char** environment);

static void Construct(int argc, char** argv, char** environment) {
  const struct link_map* program = _r_debug.r_map;
  ElfW(Addr) values[DT_NUM] = {0};
  for (const ElfW(Dyn)* entry = program->l_ld; entry->d_tag != DT_NULL; ++entry) {
    if (entry->d_tag < DT_NUM) values[entry->d_tag] = entry->d_un.d_ptr;
  }
  if (values[DT_INIT]) ((Constructor*)(program->l_addr + values[DT_INIT]))(argc, argv, environment);
  Constructor** array = (Constructor**)(program->l_addr + values[DT_INIT_ARRAY]);
  for (size_t i = 0; i < values[DT_INIT_ARRAYSZ] / sizeof *array; ++i)
    array[i](argc, argv, environment);
}

// A program for glibc 2.34 passes no `init`, and an older glibc would then skip its constructors.
int __libc_start_main(void* main, int argc, char** argv, Constructor* init, void* fini,
                      void* loader_fini, void* stack_end) {
  FIND_NEXT(__libc_start_main);
  return next(main, argc, argv, Construct, fini, loader_fini, stack_end);
}

// Zero is always correct: the C++ library then counts references atomically.
char __libc_single_threaded = 0;

// Before 2.33, these functions were inline. The kernel's `struct stat` equals that of glibc.
#define DEFINE_STAT(bits)                                                                \
  int fstatat##bits(int folder, const char* path, void* out, int flags) {                \
    return syscall(SYS_newfstatat, folder, path, out, flags);                            \
  }                                                                                      \
  int stat##bits(const char* path, void* out) { return syscall(SYS_stat, path, out); }   \
  int lstat##bits(const char* path, void* out) { return syscall(SYS_lstat, path, out); } \
  int fstat##bits(int file, void* out) { return syscall(SYS_fstat, file, out); }
DEFINE_STAT()
DEFINE_STAT(64)

// REQUIRES: the condition has the default clock, as std::condition_variable does. Before
// glibc 2.30, a change of the system's time thus changes the length of a wait.
int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const struct timespec* deadline) {
  FIND_NEXT(pthread_cond_clockwait);
  if (next) return next(condition, mutex, clock, deadline);
  const long second = 1000000000;
  struct timespec now, end;
  clock_gettime(clock, &now);
  clock_gettime(CLOCK_REALTIME, &end);
  const long nanoseconds = end.tv_nsec + deadline->tv_nsec - now.tv_nsec + second;
  end.tv_sec += deadline->tv_sec - now.tv_sec - 1 + nanoseconds / second;
  end.tv_nsec = nanoseconds % second;
  return pthread_cond_timedwait(condition, mutex, &end);
}

// dl_iterate_phdr calls this for each loaded file. The address to find is in dlfo_map_start.
static int FindFrames(struct dl_phdr_info* file, size_t size, void* data) {
  struct dl_find_object* result = data;
  int has_address = 0;
  result->dlfo_eh_frame = NULL;
  for (const ElfW(Phdr)* part = file->dlpi_phdr; part < file->dlpi_phdr + file->dlpi_phnum;
       ++part) {
    const uintptr_t start = file->dlpi_addr + part->p_vaddr;
    if (part->p_type == PT_GNU_EH_FRAME) result->dlfo_eh_frame = (void*)start;
    has_address |=
        part->p_type == PT_LOAD && (uintptr_t)result->dlfo_map_start - start < part->p_memsz;
  }
  return has_address;
}

// C++ exceptions need this function. libgcc reads only dlfo_eh_frame.
int _dl_find_object(void* address, struct dl_find_object* result) {
  FIND_NEXT(_dl_find_object);
  if (next) return next(address, result);
  *result = (struct dl_find_object){.dlfo_map_start = address};
  return dl_iterate_phdr(FindFrames, result) ? 0 : -1;
}

uint32_t arc4random(void) {
  uint32_t number;
  if (getentropy(&number, sizeof number) != 0) __builtin_trap();
  return number;
}

// Kerberos, which libzmq links, uses this function. It had another name before 2.34.
int OldSearch(void* state, const char* name, int kind, int type, void* reply, int size);
__asm__(".symver OldSearch, __res_nsearch@GLIBC_2.2.5");
int res_nsearch(void* state, const char* name, int kind, int type, void* reply, int size) {
  return OldSearch(state, name, kind, type, reply, size);
}
