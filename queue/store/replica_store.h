// What replication needs to know of a replica's files, whatever their format.
#pragma once

#include <cstdint>

#include "broker/runtime/check.h"
#include "broker/runtime/status.h"

namespace ringtail::queue::store {

// So many persistent messages, and the octets of their bodies.
struct PersistentAmount {
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;

  void add(std::uint64_t body_size) {
    ++messages;
    bytes += body_size;
  }
  void remove(std::uint64_t body_size) {
    RT_DCHECK(messages > 0 && bytes >= body_size, "more persistent messages leave than came");
    --messages;
    bytes -= body_size;
  }
};

class ReplicaStore {
 public:
  // Why it cannot write; ok: it can.
  virtual const runtime::Status& failure() const = 0;
  // Why its files cannot be read; ok: they can, as far as is known.
  virtual const runtime::Status& damage() const = 0;
  // Whether the files that the start found have been read without error. If not, it reads them now
  // and tells its owner afterwards.
  virtual bool verify() = 0;
  // What a restart would find.
  virtual PersistentAmount persistent() const = 0;
  // Byte positions: how far it has been given data, and how far that is on stable storage.
  virtual std::uint64_t appended() const = 0;
  virtual std::uint64_t kept() const = 0;
  // Its owner is to be told when more is kept.
  virtual void await() = 0;

 protected:
  ~ReplicaStore() = default;
};

}  // namespace ringtail::queue::store
