// Values as terms of Erlang, for `--formatter erlang` and `eval`: scripts from before RabbitMQ 3.8
// grep them. Each is on one line.
#pragma once

#include <string>

#include "tools/ctl/api.h"

namespace ringtail::ctl {

// 'n@my-host', or n@host where that is an atom without quotes.
std::string atom(const std::string& name);

// What a text becomes: <<"text">>, "text" or text.
enum class Texts : unsigned char { kBinaries, kStrings, kAtoms };
// An object is a list of pairs, [{key,1}]; null is undefined.
std::string erlang_term(const Json& value, Texts texts);

}  // namespace ringtail::ctl
