// Descriptors are for clients up to a line; the rest is kept for files and for other nodes, so that
// a flood of connections stops neither.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace ringtail::runtime {

// Raises the soft limit of the process to its hard limit, or to 2^20 if that is lower.
void raise_descriptor_limit();

// How many of the process's descriptors clients may fill.
std::uint64_t descriptors_for_clients();

// accept4(2) for a client's connection. None left for clients: as if the process had no more, -1
// and EMFILE.
int accept_client(int listening, int flags);

// libuv closes descriptors by a raw system call, which ThreadSanitizer does not see. If it also
// misses the next use of that number (fcntl, opendir, openat), it reports a race between the two.
// These functions use calls that it knows.

// Like fcntl(F_DUPFD_CLOEXEC).
int duplicate_descriptor(int descriptor);
// Appends the names in a directory. Returns an errno, or 0.
int read_directory(const std::string& path, std::vector<std::string>& names);

}  // namespace ringtail::runtime
