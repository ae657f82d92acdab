// Serves the requests of a standby's link (queue/common/feed.proto) to a stream, at either site.
//
// The log is its own feed: a read exports chunks from the standby's next offset on, and only those
// that are safe. Stored offsets count as removals, so the standby applies them later.
#pragma once

#include <cstdint>
#include <optional>

#include "queue/common/feed.h"
#include "queue/delivery/channel_links.h"
#include "queue/stream/exporter.h"
#include "queue/stream/writer.h"

namespace ringtail::queue::stream {

// Owned by a Master from the first request on.
class StandbyPort {
 public:
  StandbyPort(Membership& own, ChunkLog& log, Writer& writer, ChannelLinks& links)
      : own_(own), log_(log), writer_(writer), links_(links) {}

  void handle(const FeedRequest& request);
  bool is_reading() const { return pending_ && pending_->exporter; }
  // True: the source's budget has run out, and there is more.
  bool read(Source& source);
  // The stream has been deleted.
  void refuse();

 private:
  struct Pending {
    runtime::Address from;
    RequestId request = 0;
    queue::wire::FeedResult result = {};
    // Of a read.
    queue::wire::StreamPage page = {};
    std::uint64_t up_to = 0;
    std::uint64_t bytes = 0;
    std::optional<Exporter> exporter = {};
  };

  bool has_lost() const;
  void open(const queue::wire::FeedCall& call);
  void begin_read(const queue::wire::FeedCall& call);
  void apply(const queue::wire::FeedCall& call);
  // False: the page does not continue the log.
  bool append(const std::vector<HistoryItem>& items);
  void replace_names(Names which, const queue::wire::StreamNames& names);
  void reply_when_safe();
  void reply(const queue::wire::FeedResult& result);

  Membership& own_;
  ChunkLog& log_;
  Writer& writer_;
  ChannelLinks& links_;
  std::optional<std::uint64_t> session_;
  std::optional<Pending> pending_;
};

}  // namespace ringtail::queue::stream
