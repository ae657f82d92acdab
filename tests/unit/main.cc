// The main program of every unit test binary.
#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include <cstdio>

#include "broker/runtime/check.h"

namespace {

bool selection_was_empty = false;

// doctest reports success when its filters match no test case.
struct SelectionListener final : doctest::IReporter {
  explicit SelectionListener(const doctest::ContextOptions& /*options*/) {}
  void test_run_end(const doctest::TestRunStats& run) override {
    selection_was_empty = run.numTestCasesPassingFilters == 0;
  }

  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_case_start(const doctest::TestCaseData&) override {}
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void test_case_end(const doctest::CurrentTestCaseStats&) override {}
  void test_case_exception(const doctest::TestCaseException&) override {}
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void log_assert(const doctest::AssertData&) override {}
  void log_message(const doctest::MessageData&) override {}
  void test_case_skipped(const doctest::TestCaseData&) override {}
};

REGISTER_LISTENER("selection", 1, SelectionListener);

}  // namespace

int main(int argc, char** argv) {
  ringtail::runtime::debug_checks_enabled = true;
  const int status = doctest::Context(argc, argv).run();
  if (!selection_was_empty) return status;
  std::fputs("no test case matches the selection\n", stderr);
  return 1;
}
