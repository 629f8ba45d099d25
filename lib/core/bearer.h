// Bearer: the person, or the group of workers, that a ticket belongs to. R226
#ifndef FANMILL_LIB_CORE_BEARER_H_
#define FANMILL_LIB_CORE_BEARER_H_

#include <string>

namespace fanmill {

enum class KeyRole { kPerson, kWorker };

struct Bearer {
  std::string name;
  KeyRole role = KeyRole::kPerson;
  bool is_trusted = false;  // The tasks of this person are not confined. R300
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_BEARER_H_
