// import_messages: appends exported or set-aside messages to a queue of a running cluster.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ostream>
#include <span>

#include "broker/message/exported_payload.h"
#include "queue/mirror/cut_tails.h"
#include "tools/ctl/command.h"
#include "tools/ctl/files.h"
#include "tools/ctl/message_json.h"
#include "tools/ctl/offline/queue_contents.h"
#include "tools/ctl/offline/stream_contents.h"

namespace ringtail::ctl {

namespace {

constexpr std::size_t kImportBatchMessages = 500;
constexpr std::size_t kImportBatchBytes = 1'000'000;

enum class ImportPass : std::uint8_t { kCheck, kSend };

// Sends messages in batches, each confirmed before the next. Stops at the first failure. With
// ImportPass::kCheck it reads the same, and sends nothing.
class Importer final : public Findings {
 public:
  Importer(Context& context, std::uint64_t skip, ImportPass pass)
      : context_(context), sends_(pass == ImportPass::kSend), skip_(skip), done_(skip) {}

  int code() const { return code_; }

  void read(const std::string& path) {
    DataDirectory files(path);
    if (files.disk().list(path).ok()) return read_directory(files, path);
    std::uint64_t number = 0;
    check(read_lines(path, [&](const std::string& line) {
      if (++number == 1 && line.starts_with("RTCUTTL1")) {
        check(read_cut_tail(path));
        return false;
      }
      if (line.find_first_not_of(" \t\r") == std::string::npos) return true;
      const std::string where = fmt::format("{}, line {}", path, number);
      const Json message = Json::parse(line, nullptr, false);
      if (!message.is_object())
        check({runtime::Code::kInvalid,
               where + ": not a JSON object in UTF-8; the file may be cut short"});
      add(message, where);
      return code_ == kExitOk;
    }));
  }

  int finish() {
    flush();
    if (skip_ > 0)
      check({runtime::Code::kInvalid,
             fmt::format("--skip is {} more than the number of messages", skip_)});
    if (code_ == kExitOk) return context_.done(fmt::format("Imported {} messages", imported_));
    if (imported_ > 0) {
      context_.err << fmt::format(
          "Imported {} messages; --skip {} continues from there{}\n", imported_, done_,
          partial_ > 0 ? fmt::format(" and repeats {} of them", partial_) : "");
    }
    return code_;
  }

  void damage(const std::string& text) override {
    if (sends_) context_.err << "damage: " << text << '\n';
  }
  void note(const std::string&) override {}

 private:
  void check(const runtime::Status& status) {
    if (!status.ok() && code_ == kExitOk) code_ = context_.fail(kExitData, status.text());
  }

  void read_directory(DataDirectory& files, const std::string& path) {
    if (is_stream_directory(files.disk(), path)) {
      StreamContents stream(files.disk(), path, *this);
      stream.read(true);
      if (!stream.is_supported())
        return check({runtime::Code::kUnsupported, path + " is a stream of a later release"});
      return stream.for_each([&](const Json& message) { add(message, path); });
    }
    const auto name = read_file(path + "/queue");
    if (!name.ok()) return check(name.status().within(path + " is not a queue's directory"));
    const auto identity =
        queue::store::read_identity(runtime::as_bytes(name.value()), path + "/queue");
    if (!identity.ok()) return check(identity.status());
    QueueContents contents(files, path, identity.value().qid, *this);
    contents.salvage();
    contents.for_each([&](const auto& message) { add(json_of_message(message), path); });
  }

  runtime::Status read_cut_tail(const std::string& path) {
    const auto content = read_file(path);
    RT_TRY(content.status());
    std::size_t size = 0;
    RT_TRY(queue::read_cut_tail_header(runtime::as_bytes(content.value()), path, size).status());
    const auto journal = runtime::as_bytes(content.value()).subspan(size);
    queue::store::JournaledQueue found;
    const auto scan = queue::store::scan_journal(
        journal, path, [&](const auto& record) { return add_record(record, journal, found); });
    RT_TRY(scan.status());
    if (found.published.empty()) return {runtime::Code::kCorrupt, path + " is damaged"};
    for (const auto& message : found.published) add(json_of_message(message), path);
    return {};
  }

  void add(const Json& message, const std::string& where) {
    if (skip_ > 0) {
      --skip_;
      return;
    }
    if (code_ != kExitOk) return;
    if (const auto payload = broker::complete_payload(message); !payload.ok()) {
      return check({runtime::Code::kInvalid, where + ": " + payload.status().text()});
    }
    if (!sends_) return;
    const std::string text = json_line(message);
    if (sources_.size() == kImportBatchMessages || batch_.size() + text.size() > kImportBatchBytes)
      flush();
    if (!batch_.empty()) batch_ += ',';
    batch_ += text;
    sources_.push_back(where);
  }

  void flush() {
    if (sources_.empty() || code_ != kExitOk) return;
    const std::vector<std::string> sources = std::exchange(sources_, {});
    const std::string path =
        path_of({"queues", context_.line.vhost(), context_.argument(0), "import"});
    Reply reply;
    if (!context_.send({"POST", path, "{\"messages\":[" + std::exchange(batch_, {}) + "]}"}, reply,
                       code_))
      return;
    const Json answer = reply.json();
    const Json& index = field(answer, "index");
    const Json& taken = field(answer, "imported");
    if (reply.status == 404) {
      code_ = context_.no_queue(kExitData, context_.argument(0));
    } else if (index.is_number_unsigned() && index < sources.size()) {
      code_ = context_.fail(kExitData, sources[index.get<std::size_t>()] + ": " + reply.reason());
    } else if (!taken.is_number_unsigned()) {
      code_ = context_.refused(reply);
    } else if (taken != sources.size()) {
      partial_ = taken.get<std::uint64_t>();
      imported_ += partial_;
      code_ =
          context_.fail(kExitUnavailable, fmt::format("the queue took {} of the next {} messages: "
                                                      "it is full, or too few replicas are in sync",
                                                      json_line(taken), sources.size()));
    } else {
      imported_ += sources.size();
      done_ += sources.size();
    }
  }

  Context& context_;
  const bool sends_;
  std::uint64_t skip_;
  std::uint64_t done_;  // skipped, or in a batch that was taken whole
  std::uint64_t imported_ = 0;
  std::uint64_t partial_ = 0;  // taken of the batch that failed
  std::string batch_;
  std::vector<std::string> sources_;  // of each message in it
  int code_ = kExitOk;
};

int import_messages(Context& context) {
  std::uint32_t skip = 0;
  int code = kExitOk;
  if (!context.number("skip", skip, code)) return code;
  const auto paths = std::span(context.line.arguments).subspan(1);
  // A pipe can be read only once, so its records are checked as they are sent.
  if (std::none_of(paths.begin(), paths.end(), is_stream)) {
    Importer checker(context, skip, ImportPass::kCheck);
    for (const std::string& path : paths) checker.read(path);
    if (checker.code() != kExitOk) {
      if (!context.json()) context.err << "Nothing was imported\n";
      return checker.code();
    }
  }
  Importer importer(context, skip, ImportPass::kSend);
  for (const std::string& path : paths) importer.read(path);
  return importer.finish();
}

}  // namespace

std::span<const Command> import_commands() {
  static constexpr std::array kCommands = {
      Command{
          "Data directory", "import_messages",
          "[--vhost <vhost>] [--skip <count>] <queue> <path> ...",
          "Appends exported or set-aside messages to a queue", 2, kAnyNumber, "vhost skip",
          import_messages,
          "The node must be running. Each path is the output of export_messages, a file in cut/\n"
          "or a queue directory in set_aside/. --skip omits the first <count> messages, to resume\n"
          "an import that failed. Nothing is imported if a file has an incomplete record."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
