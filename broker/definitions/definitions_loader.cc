#include "broker/definitions/definitions_loader.h"

#include <utility>

#include "broker/runtime/os/text_file.h"

namespace ringtail::broker {

using cluster::metadata::CommandResult;
using runtime::Status;

runtime::Result<std::vector<std::string>> definition_files(const std::string& path) {
  if (!runtime::is_directory(path)) return std::vector{path};
  auto files = runtime::files_in(path, "definitions directory");
  RT_TRY(files.status());
  std::erase_if(files.value(), [](const std::string& file) { return !file.ends_with(".json"); });
  if (!files.value().empty()) return files;
  return Status(runtime::Code::kNotFound, "definitions directory '" + path + "' has no .json file");
}

runtime::Result<ImportedDefinitions> read_definitions_file(const std::string& path,
                                                           const ImportOptions& options) {
  const auto text = runtime::read_text_file(path, "definitions file", kDefinitionsMiB);
  RT_TRY(text.status());
  auto imported = import_definitions_text(text.value(), options);
  if (imported.ok()) return imported;
  return imported.status().within("definitions file " + path);
}

void DefinitionsLoader::start(const std::string& path, std::function<void(const Status&)> done) {
  const auto files = definition_files(path);
  if (!files.ok()) return done(files.status());
  for (const std::string& file : files.value()) {
    auto imported = read_definitions_file(file, options_);
    if (!imported.ok()) return done(imported.status());
    imports_.emplace_back(
        file, PendingImport(std::move(imported).value(), PendingImport::Source::kConfiguration));
  }
  done_ = std::move(done);
  propose_next();
}

void DefinitionsLoader::propose_next() {
  for (batch_.clear(); batch_.empty();) {
    if (imports_.empty()) return std::exchange(done_, nullptr)({});
    auto& [path, import] = imports_.front();
    batch_ = import.next_batch(broker_shard_);
    if (!batch_.empty() || !import.done()) continue;
    import.log_result(path);
    imports_.pop_front();
  }
  unanswered_ = batch_.size();
  for (std::size_t i = 0; i < batch_.size(); ++i) {
    broker_shard_.propose(batch_[i], [this, i](const CommandResult& result) {
      imports_.front().second.answered(batch_[i], result.outcome);
      if (--unanswered_ == 0) propose_next();
    });
  }
}

}  // namespace ringtail::broker
