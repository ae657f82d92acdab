#include "broker/http/views/setting_forms.h"

#include "cluster/metadata/queue_settings.h"

namespace ringtail::broker::http {

using cluster::metadata::QueueSetting;
using cluster::metadata::SettingValues;

namespace {

// The kinds of input in page/settings.jsx.
std::string_view input_kind_of(SettingValues::Type type) {
  using Type = SettingValues::Type;
  switch (type) {
    case Type::kInteger:
      return "integer";
    case Type::kNumber:
      return "number";
    case Type::kBoolean:
      return "boolean";
    case Type::kChoice:
      return "choice";
    case Type::kExchangeName:
      return "exchange";
    case Type::kAge:
      return "age";
    case Type::kNodes:
      return "list";
    case Type::kNone:
    case Type::kText:
    case Type::kHeaderName:
    case Type::kCountOrNodes:
      break;
  }
  return "text";
}

Json setting_form_json(const QueueSetting& setting) {
  const QueueSetting::Form& form = setting.form;
  const SettingValues& values = setting.argument_values();
  Json row = {{"add", form.add.names()}, {"edit", form.edit.names()}, {"policy", form.policy}};
  const auto set_text = [&row](const char* name, std::string_view text) {
    if (!text.empty()) row[name] = text;
  };
  set_text("key", setting.key());
  set_text("kind", input_kind_of(values.type));
  set_text("label", form.label);
  set_text("hint", form.hint);
  set_text("unset", form.unset);
  set_text("section", form.section);
  set_text("badge", form.badge);
  if (values.min != INT64_MIN) row["min"] = values.min;
  if (values.max != INT64_MAX) row["max"] = values.max;
  for (const auto& [word, label] : values.choices) {
    row["choices"].push_back(Json::array({word, label.empty() ? word : label}));
  }
  return row;
}

}  // namespace

Json setting_forms_json() {
  Json rows = Json::array();
  for (const QueueSetting* setting : queue_settings(cluster::metadata::SettingOrder::kListing)) {
    if (setting->form.label.empty() && setting->form.badge.empty()) continue;
    rows.push_back(setting_form_json(*setting));
  }
  return rows;
}

}  // namespace ringtail::broker::http
