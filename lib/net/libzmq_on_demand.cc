// libzmq, loaded when the first of its functions is called. Most commands call none, `fanmill run`
// among them, and the loader needs 3 ms for libzmq and its twelve libraries, a tenth of a short
// run. This file has each function that lib/net calls. A call to any other function links the whole
// library again, which a test notices.
#include <dlfcn.h>
#include <unistd.h>
#include <zmq.h>

#include <cstdio>

namespace {

constexpr char kName[] = "libzmq.so.5";
constexpr int kUnableCode = 5;  // "Fanmill could not", of all its programs

template <class Function>
Function* Find(const char* name) {
  static void* const library = dlopen(kName, RTLD_LAZY);
  void* const function = library == nullptr ? nullptr : dlsym(library, name);
  if (function != nullptr) return reinterpret_cast<Function*>(function);
  std::fprintf(stderr, "fanmill: cannot load %s: %s; install it (on Debian: libzmq5)\n", kName,
               dlerror());
  _exit(kUnableCode);
}

}  // namespace

#define FORWARD(result, name, parameters, arguments)      \
  result name parameters {                                \
    static const auto real = Find<decltype(name)>(#name); \
    return real arguments;                                \
  }

extern "C" {

FORWARD(void, zmq_version, (int* major, int* minor, int* patch), (major, minor, patch))
FORWARD(int, zmq_errno, (), ())
FORWARD(const char*, zmq_strerror, (int error), (error))

FORWARD(void*, zmq_ctx_new, (), ())
FORWARD(int, zmq_ctx_set, (void* context, int option, int value), (context, option, value))
FORWARD(int, zmq_ctx_shutdown, (void* context), (context))
FORWARD(int, zmq_ctx_term, (void* context), (context))

FORWARD(void*, zmq_socket, (void* context, int type), (context, type))
FORWARD(int, zmq_bind, (void* socket, const char* endpoint), (socket, endpoint))
FORWARD(int, zmq_connect, (void* socket, const char* endpoint), (socket, endpoint))
FORWARD(int, zmq_close, (void* socket), (socket))
FORWARD(int, zmq_setsockopt, (void* socket, int option, const void* value, size_t size),
        (socket, option, value, size))
FORWARD(int, zmq_getsockopt, (void* socket, int option, void* value, size_t* size),
        (socket, option, value, size))
FORWARD(int, zmq_send, (void* socket, const void* bytes, size_t size, int flags),
        (socket, bytes, size, flags))
FORWARD(int, zmq_poll, (zmq_pollitem_t * items, int count, long timeout), (items, count, timeout))

FORWARD(int, zmq_msg_init, (zmq_msg_t * message), (message))
FORWARD(int, zmq_msg_init_size, (zmq_msg_t * message, size_t size), (message, size))
FORWARD(int, zmq_msg_init_data,
        (zmq_msg_t * message, void* data, size_t size, zmq_free_fn* free, void* hint),
        (message, data, size, free, hint))
FORWARD(int, zmq_msg_send, (zmq_msg_t * message, void* socket, int flags), (message, socket, flags))
FORWARD(int, zmq_msg_recv, (zmq_msg_t * message, void* socket, int flags), (message, socket, flags))
FORWARD(int, zmq_msg_close, (zmq_msg_t * message), (message))
FORWARD(void*, zmq_msg_data, (zmq_msg_t * message), (message))
FORWARD(size_t, zmq_msg_size, (const zmq_msg_t* message), (message))
FORWARD(int, zmq_msg_get, (const zmq_msg_t* message, int property), (message, property))
FORWARD(const char*, zmq_msg_gets, (const zmq_msg_t* message, const char* property),
        (message, property))
FORWARD(int, zmq_msg_more, (const zmq_msg_t* message), (message))

FORWARD(int, zmq_curve_keypair, (char* public_key, char* secret_key), (public_key, secret_key))
FORWARD(int, zmq_curve_public, (char* public_key, const char* secret_key), (public_key, secret_key))
FORWARD(char*, zmq_z85_encode, (char* text, const uint8_t* bytes, size_t size), (text, bytes, size))
FORWARD(uint8_t*, zmq_z85_decode, (uint8_t * bytes, const char* text), (bytes, text))

}  // extern "C"
