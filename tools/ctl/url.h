// Where the node is that a command goes to.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/command_line.h"

namespace ringtail::ctl {

struct Url {
  bool tls = false;
  std::string host = "127.0.0.1";
  std::uint16_t port = 15672;
  std::string user = "guest";
  std::string password = "guest";
  std::string prefix;  // of the path; empty or "/..."
};

// http://user:password@host:port, everything but the host optional; https:// is TLS, whose port is
// 15671.
runtime::Result<Url> parse_url(const std::string& text);

// What --url says. Without it `preset`, a URL or nothing, on the host of the node that --node
// names, name@host, unless that is this machine: `own_host`, with or without a domain.
runtime::Result<Url> url_of(const CommandLine& line, const std::string& preset,
                            const std::string& own_host);

// What the environment says where the command line is silent; empty: nothing.
struct Presets {
  std::string url;       // RINGTAILCTL_URL
  std::string data_dir;  // RINGTAILCTL_DATA_DIR
  std::string own_host;
};

// The ways to a node, in the order in which they are tried.
struct Ways {
  struct Directory {
    std::string path;
    bool own_only = false;  // anybody may have put a socket there, to be told passwords
  };
  std::vector<Directory> data_dirs;  // for their local sockets
  std::optional<Url> url;
  // Not empty: a node that seems to be on another machine. A local socket counts only if the node
  // behind it has this name.
  std::string foreign_node;
};

// A URL or a directory that is named is the only way; otherwise the usual directories, then
// url_of().
runtime::Result<Ways> ways_of(const CommandLine& line, const Presets& presets);

}  // namespace ringtail::ctl
