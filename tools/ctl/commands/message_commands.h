// The commands that browse and move messages and change a queue's arguments. Their table is in
// queue_commands.cc.
#pragma once

#include "tools/ctl/command.h"

namespace ringtail::ctl {

int browse_queue(Context& context);
int move_messages(Context& context);
int redrive_messages(Context& context);
int list_moves(Context& context);
int cancel_move(Context& context);
int set_queue_arguments(Context& context);

}  // namespace ringtail::ctl
