// <raft.h> for C++. Release 0.22.1 defines structs inside its compile-time size checks, which only
// C allows, so those checks are skipped here. They passed when the library was compiled.
#pragma once
#pragma GCC system_header

// Included first, so that the macro below does not reach them.
#include <cstddef>
#include <cstdint>
#include <cstdio>

#define static_assert(...) static_assert(true)
extern "C" {
#include <raft.h>
}
#undef static_assert
