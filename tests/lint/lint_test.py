"""Each rule of the lints is seen to fail once, on a tree of a few lines, and to pass beside it."""

import os
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "tools"))

import lint_layers  # noqa: E402
import lint_structure  # noqa: E402
import lint_style  # noqa: E402
from cpp_classes import classes  # noqa: E402
from cpp_functions import functions  # noqa: E402


def write_tree(root, files):
    for path, text in files.items():
        full = os.path.join(root, path)
        os.makedirs(os.path.dirname(full), exist_ok=True)
        with open(full, "w", encoding="utf-8") as file:
            file.write(text)


class LintCase(unittest.TestCase):
    def findings(self, lint, files):
        """"path:line: text" of everything the lint finds in a tree of these files."""
        with tempfile.TemporaryDirectory() as root:
            write_tree(root, files)
            return [f"{path}:{line}: {text}" for path, line, text in lint.check(root).lines]

    def refuses(self, lint, files, *expected):
        found = self.findings(lint, files)
        self.assertEqual(len(found), len(expected), found)
        for finding, part in zip(sorted(found), expected):
            self.assertIn(part, finding)

    def accepts(self, lint, files):
        self.assertEqual(self.findings(lint, files), [])


def header(*lines):
    return "#pragma once\n" + "".join(line + "\n" for line in lines)


class Layers(LintCase):
    BYTES = {"broker/runtime/bytes.h": header()}

    def refuses_include(self, path, target, *expected):
        files = {target: header(), path: f'#include "{target}"\n'}
        self.refuses(lint_layers, files, *(expected or (f"{path}:1:",)))

    def accepts_include(self, path, target):
        self.accepts(lint_layers, {target: header(), path: f'#include "{target}"\n'})

    def test_each_row_of_the_table(self):
        self.refuses_include("broker/runtime/a.cc", "broker/codec/amqp091/b.h")
        self.refuses_include("broker/runtime/a.cc", "queue/common/b.h")
        self.refuses_include("broker/codec/amqp091/a.cc", "broker/protocol/amqp091/connection.h")
        self.refuses_include("gm/a.cc", "cluster/b.h")
        self.refuses_include("gm/a.cc", "queue/common/b.h")
        self.refuses_include("cluster/a.cc", "gm/member.h")
        self.refuses_include("cluster/a.cc", "queue/common/b.h")
        self.refuses_include("queue/common/a.cc", "broker/codec/amqp091/b.h")
        self.refuses_include("queue/common/a.cc", "cluster/metadata/store.h")
        self.refuses_include("broker/a.cc", "gm/member.h")
        self.refuses_include("broker/a.cc", "queue/common/paged_queue.h")
        self.refuses_include("tools/perf/a.cc", "queue/common/message.h")
        self.refuses_include("tools/ctl/a.cc", "cluster/b.h")

    def test_what_the_table_allows(self):
        self.accepts_include("broker/codec/amqp091/a.cc", "broker/runtime/bytes.h")
        self.accepts_include("gm/a.cc", "broker/runtime/bytes.h")
        self.accepts_include("cluster/a.cc", "gm/directory.h")
        self.accepts_include("queue/common/a.cc", "cluster/metadata/view.h")
        self.accepts_include("queue/common/a.cc", "gm/member.h")
        self.accepts_include("broker/a.cc", "queue/common/letters.h")
        self.accepts_include("broker/a.cc", "cluster/metadata/store.h")
        self.accepts_include("tests/unit/queue/a_test.cc", "queue/common/paged_queue.h")
        self.accepts_include("tools/dump/a.cc", "queue/store/journal/journal.h")

    def test_folders_of_the_broker_include_only_those_below(self):
        self.accepts_include("broker/protocol/amqp091/a.cc", "broker/session/b.h")
        self.accepts_include("broker/session/a.cc", "broker/queue_client/b.h")
        self.refuses_include("broker/session/a.cc", "broker/protocol/amqp091/b.h")
        self.refuses_include("broker/topology/a.cc", "broker/shard/b.h")
        self.refuses_include("broker/http/a.cc", "broker/b.h")
        self.refuses(lint_layers, {"broker/protocol/other/a.cc": "\n"}, "belongs to no layer")

    def test_protocols_see_no_failover_and_sessions_no_frames(self):
        self.refuses(lint_layers, {"broker/protocol/amqp091/a.cc": "int a = link.epoch;\n"},
                     "epoch: protocols leave")
        self.refuses_include("broker/session/a.cc", "broker/codec/amqp091/frame_writer.h")
        self.accepts_include("broker/session/a.cc", "broker/codec/amqp091/field_table.h")

    def test_protocols_skip_no_permission_check(self):
        for code in ("services().metadata.owner()", "make_unique<queue::Purge>(qid)",
                     "session.forward(message, name)", "who.may_all = true"):
            self.refuses(lint_layers, {"broker/protocol/mqtt/a.cc": code + ";\n"}, "checked calls")
            self.accepts(lint_layers, {"broker/session/a.cc": code + ";\n"})
        self.accepts(lint_layers, {"broker/protocol/mqtt/a.cc": "queue::GetResult result;\n"})

    def test_angle_brackets_do_not_hide_an_include(self):
        self.refuses(lint_layers,
                     {"queue/common/b.h": header(), "gm/a.cc": "#include <queue/common/b.h>\n"},
                     "gm/a.cc:1: gm may not include queue/common/b.h")

    def test_the_real_world_is_a_layer_of_its_own(self):
        self.refuses_include("broker/runtime/a.cc", "broker/runtime/uv/uv_env.h")
        self.refuses_include("broker/protocol/amqp091/channel.cc", "broker/runtime/uv/uv_env.h")
        self.refuses_include("broker/runtime/uv/a.cc", "broker/runtime/sim/sim_env.h")
        self.accepts_include("broker/app.cc", "broker/runtime/uv/uv_env.h")

    def test_relative_and_unknown_includes(self):
        self.refuses(lint_layers, {"gm/a.cc": '#include "member.h"\n'}, "start at the repo root")
        self.refuses(lint_layers, {"gm/a.cc": '\n#include "gm/member.h"\n'},
                     "gm/a.cc:2: gm/member.h: there is no such header")

    def test_a_file_outside_of_all_layers(self):
        self.refuses(lint_layers, {"stray/a.cc": "\n"}, "belongs to no layer")

    def test_comments_and_strings_do_not_count(self):
        self.accepts(lint_layers, {
            "gm/a.cc": '// #include "queue/common/b.h"\n/*\n#include <uv.h>\n*/\n'
                       'const char* a = "std::thread ::open(";\n'
                       'const char* b = R"x(\nsteady_clock)x"; int c = 1\'000;\n'})


class L1(LintCase):
    def refuses_line(self, line):
        files = {"queue/common/a.cc": f"\n{line}\n"}
        found = self.findings(lint_layers, files)
        self.assertTrue(found, line)
        self.assertTrue(all(f.startswith("queue/common/a.cc:2: L1:") for f in found), found)
        for path in ("broker/runtime/uv/a.cc", "tests/unit/queue/a_test.cc"):
            self.accepts(lint_layers, {path: line + "\n"})

    def test_headers(self):
        for name in ("uv.h", "thread", "mutex", "chrono", "random", "fstream", "sys/socket.h",
                     "unistd.h", "netinet/in.h", "filesystem", "boost/asio.hpp"):
            self.refuses_line(f"#include <{name}>")

    def test_words(self):
        for line in ("auto t = std::chrono::steady_clock::now();", "int t = time(nullptr);",
                     "std::random_device d;", "int x = rand();", "std::thread t(run);",
                     "int f = ::open(path, 0);", "int s = socket(1, 2, 3);",
                     "FILE* f = fopen(path, mode);", "uv_run(loop, mode);"):
            self.refuses_line(line)

    def test_what_only_looks_like_it(self):
        self.accepts(lint_layers, {"queue/common/a.cc":
                                   "int a = file.open(p); b->connect(q); x.time(0);\n"
                                   "bool threads = window.open();\n"})


class Sizes(LintCase):
    def test_function(self):
        body = "  f();\n" * 68
        self.accepts(lint_style, {"queue/common/a.cc": f"void g() {{\n{body}}}\n"})
        body = "  f();\n" * 69
        self.refuses(lint_style, {"queue/common/a.cc": f"\nvoid g() {{\n{body}}}\n"},
                     "queue/common/a.cc:2: g has 71 lines, at most 70")

    def test_python_function(self):
        self.refuses(lint_style, {"tools/a.py": "def g():\n" + "    f()\n" * 70},
                     "tools/a.py:1: g has 71 lines, at most 70")

    def test_file_and_line(self):
        self.refuses(lint_style, {"queue/common/a.cc": "int a;\n" * 801}, "file has 801 lines")
        self.refuses(lint_style, {"tools/a.py": "a = '" + "x" * 95 + "'\n"}, "line has 101 columns")
        self.refuses(lint_style, {"tools/a.sh": "true \n"}, "spaces at the end")

    def test_generated_code_is_excepted(self):
        self.accepts(lint_style, {
            "queue/common/a.cc": "// Generated by tools/gen.py\n" + "int a;\n" * 801})

    def test_braces_that_do_not_match(self):
        self.refuses(lint_style, {"queue/common/a.cc": "namespace a {\n}\n}\n"},
                     "braces do not match")


class FunctionScanner(unittest.TestCase):
    def names(self, text):
        found, matched = functions(text)
        self.assertTrue(matched, text)
        return [(name, last - first + 1) for first, last, name in found]

    def test_kinds_of_functions(self):
        self.assertEqual(self.names(
            "namespace a {\nclass B final : public C<int(int)> {\n public:\n  B(int x)\n"
            "      : c_(x), d_{x}, e_{1, 2} {\n    f();\n  }\n  ~B() override;\n"
            "  int g() const noexcept override { return 1; }\n"
            "  std::function<void(int)> done_{nullptr};\n  int h_ = 1;\n};\n"
            "auto k(int a) -> std::vector<int> {\n  return {a};\n}\n"
            "bool operator==(const B& a, const B& b) {\n  return true;\n}\n"
            "void B::operator()(int) {}\n"
            "extern \"C\" int entry(const char* a) {\n  if (a) { return 1; }\n  return 0;\n}\n"
            "struct stat make() {\n  return {};\n}\n}  // namespace a\n"),
            [("B", 4), ("g", 1), ("k", 3), ("operator==", 3), ("B::operator()", 1), ("entry", 4),
             ("make", 3)])

    def test_what_is_no_function(self):
        self.assertEqual(self.names(
            "#define M(x) \\\n  do {  \\\n    if (x) {\nenum class E : std::uint8_t { kA, kB };\n"
            "constexpr int kTable[] = {1, 2, f(3)};\nstruct alignas(64) S {\n  int a{f(1)};\n};\n"
            "const char* brace = \"{\"; char c = '{'; // {\nunion U { int a; };\n"), [])


class ClassScanner(unittest.TestCase):
    def methods(self, *members):
        text = "template <class T>\nclass A final : public B<int(int)> {\n public:\n"
        return classes({"queue/a.h": text + "\n".join(members) + "\n};\n"})[0].methods

    def test_what_counts_as_a_method(self):
        for member in ("explicit A(int x = {});", "~A() override;", "virtual void f() = 0;",
                       "A() : b_{1}, c_(2) { f(); g(); }", "static int f() { return g(); }",
                       "bool operator<(const A& other) const;", "A& operator=(A&& other);",
                       "void operator()(int) {}", "explicit operator bool() const;",
                       "[[nodiscard]] std::function<void(int)> f(G g = [] { h(); }) const;",
                       "template <class U = int>\nauto f(U u) -> decltype(u) { return u; }"):
            self.assertEqual(self.methods(member, "int x_;", member), 2, member)

    def test_what_does_not(self):
        for member in ("A() = default;", "A(const A&) = delete;", "A& operator=(A&&) = default;",
                       "std::function<void(int)> done_;", "int x_ = f(1);", "int x_{f(1)};",
                       "void (*callback_)(int);", "using F = void(int);", "decltype(f()) x_;",
                       "friend bool same(A, A) { return true; }", "static_assert(f());",
                       "alignas(64) int x_;", "enum class E { kA = f(1) };", "// void f();",
                       "struct Inner { void f(); };", "G g_ = [](int) { return 1; };"):
            self.assertEqual(self.methods(member, "void counted();"), 1, member)

    def test_definitions_belong_to_the_class_that_they_name(self):
        found = classes({
            "queue/a.h": "namespace n {\nclass A { ~A(); void f(); struct S; };\n"
                         "struct A::S { void g(); };\n}\nnamespace m { class A { void f(); }; }\n",
            "queue/common/a.cc": "namespace n {\nvoid A::f() {}\nvoid call() { A::f(); }\n}\n",
            "queue/b.cc": "namespace n {\nA::~A() = default;\nvoid A::S::g() {}\n}\n",
            "queue/c.cc": "void m::A::f() {}\n"})
        self.assertEqual({one.name: (one.methods, one.sources) for one in found},
                         {"n::A": (1, {"queue/common/a.cc"}), "n::A::S": (1, {"queue/b.cc"}),
                          "m::A": (1, {"queue/c.cc"})})


def class_files(methods, sources=1, folder="queue"):
    """A class A with that many methods, which are defined in that many .cc files."""
    declarations = [f"  void f{number}();" for number in range(methods)]
    return {f"{folder}/a.h": header("class A {", *declarations, "};"),
            **{f"{folder}/a{n}.cc": f"void A::f{n}() {{}}\n" for n in range(sources)}}


class Classes(LintCase):
    def listed(self, entry, methods, sources):
        return {lint_structure.EXCEPTIONS: f"# comment\n{entry}\n", **class_files(methods, sources)}

    def test_methods(self):
        self.accepts(lint_style, class_files(60))
        self.refuses(lint_style, class_files(61), "queue/a.h:2: A has 61 methods, at most 60")
        self.accepts(lint_style, class_files(61, 2, "tests/sim"))

    def test_source_files(self):
        self.refuses(lint_style, class_files(2, 2),
                     "A is defined in 2 .cc files, at most 1: queue/a0.cc, queue/a1.cc")

    def test_local_classes_of_one_name_are_separate(self):
        text = "namespace {\nstruct A { void f(); };\nvoid A::f() {}\n}\n"
        self.accepts(lint_style, {"queue/common/a.cc": text, "queue/b.cc": text})

    def test_a_listed_class_may_not_grow(self):
        self.accepts(lint_style, self.listed("A 70 2", 70, 2))
        self.refuses(lint_style, self.listed("A 70 2", 71, 2), "71 methods, at most 70")
        self.refuses(lint_style, self.listed("A 70 2", 70, 3), "3 .cc files, at most 2")
        self.refuses(lint_style, self.listed("A 5 2", 6, 2), "6 methods, at most 5")

    def test_an_entry_may_not_be_too_generous(self):
        self.refuses(lint_style, self.listed("A 70 2", 69, 2), "lower its entry to 69 2")
        self.refuses(lint_style, self.listed("A 70 2", 70, 1), "lower its entry to 70 1")

    def test_an_entry_that_is_not_needed(self):
        self.refuses(lint_style, self.listed("A 70 2", 60, 1), ".txt:2: A needs no exception")
        self.refuses(lint_style, self.listed("Gone 70 2", 1, 1), "Gone needs no exception")

    def test_malformed_entries(self):
        self.refuses(lint_style, self.listed("A 70", 1, 1), "CLASS METHODS FILES")
        self.refuses(lint_style, self.listed("A 70 2\nA 70 2", 70, 2), "A is listed twice")

    def test_the_printed_list_is_accepted(self):
        files = class_files(61, 2)
        with tempfile.TemporaryDirectory() as root:
            write_tree(root, files)
            printed = lint_structure.exception_list(root)
        self.assertTrue(printed.endswith("\nA 61 2\n"), printed)
        self.accepts(lint_style, {lint_structure.EXCEPTIONS: printed, **files,
                                  "docs/internals/STYLE.md": ""})


class Folders(LintCase):
    def files(self, folder, count):
        return {f"{folder}/{number}.bin": "" for number in range(count)}

    def test_file_count(self):
        self.accepts(lint_style, self.files("queue", 50) | self.files("queue/store", 50))
        self.refuses(lint_style, self.files("queue/store", 51),
                     "queue/store:1: folder has 51 files, at most 50")
        for folder in ("tests/unit", "docs", "build/objects", "build-asan"):
            self.accepts(lint_style, self.files(folder, 51))


class Messages(LintCase):
    def code(self, text, path="queue/common/a.cc"):
        return {path: f'\nauto a = "{text}";\n'}

    def test_banned_words(self):
        for text, instead in (("Octets behind the header", "byte"),
                              ("a letter of kind ", "inter-node message"),
                              ("no synchronised copy of the queue", "replica"),
                              ("copies wait for sync_queue", "replica"),
                              ("a header that is none", "invalid"),
                              ("publishers go on", "resume"), (" is not spoken", "supported"),
                              ("one queue by chance", "at random"), ("it is mended", "fix")):
            self.refuses(lint_style, self.code(text), f"(write: {instead}")

    def test_ordinary_uses(self):
        for text in ("Dead letters wait", "x-dead-letter-exchange", "application/octet-stream",
                     "a name of letters, digits and dots", "the mirrors copy each message",
                     "Copies definitions to the master", "{} is restored from its copy",
                     "0 is none", "type is none of all and classic", "go online", "recommended"):
            self.accepts(lint_style, self.code(text))

    def test_only_literals_of_the_product(self):
        self.accepts(lint_style, self.code("an octet", "tests/unit/a.cc"))
        self.accepts(lint_style, {"queue/common/a.cc": '#include "letters"\n// "an octet"\n'
                                                'f(\'"\', octet, "a", letter, "b");\n'})
        self.refuses(lint_style, {"tools/ctl/a.cc": 'auto a = R"(usage\n"5" octets)";\n'},
                     "tools/ctl/a.cc:2: banned in messages")

    def test_adjacent_literals_are_one_text(self):
        self.accepts(lint_style, self.code('its dead "\n"letter exchange'))
        self.refuses(lint_style, self.code('first\\n"\n"then go "\n"on'),
                     'queue/common/a.cc:3: banned in messages: "go on"')


class Words(LintCase):
    def refuses_code(self, line, path="queue/common/a.cc", part="banned"):
        self.refuses(lint_style, {path: f"\n{line}\n"}, part)

    def test_banned_in_code(self):
        for line in ("void f() { throw 1; }", "auto a = b | std::views::reverse;",
                     "auto a = std::ranges::views::all(b);", "int a = rand();",
                     "void f() { usleep(1); }", "auto a = std::getenv(name);",
                     "using namespace std;", "auto a = std::format(b);",
                     "std::shared_ptr<Thing> a;", "auto a = std::make_shared<Thing>();",
                     "void f() { std::this_thread::sleep_for(a); }",
                     "void f() { co_return; }"):
            self.refuses_code(line)

    def test_allowed_where_they_belong(self):
        self.accepts(lint_style, {
            "broker/runtime/a.cc": "std::shared_ptr<Thing> a;\n",
            "broker/runtime/config/config.cc": "auto a = std::getenv(name);\n",
            "queue/b.cc": "std::shared_ptr<const metadata::QueueRecord> a;  // throw, rand()\n",
            "queue/c.cc": "operand(1);\nthis.rand(2);\nstd::ranges::sort(d);\nwaker.sleep(1);\n",
            "queue/d.cc": "auto a = std::make_shared<metadata::QueueRecord>();\n"})

    def test_tests_do_not_sleep(self):
        self.refuses_code("void f() { usleep(1); }", path="tests/unit/queue/a_test.cc")
        self.refuses_code("time.sleep(1)", path="tests/conformance/a.py")

    def test_unfinished_work_carries_an_issue(self):
        self.refuses_code("// TODO: later", part="without an issue number")
        self.refuses_code("# FIXME", path="tools/a.py", part="without an issue number")
        self.accepts(lint_style, {"queue/common/a.cc": "// TODO(#12): later\n"})

    def test_workplace(self):
        for path in ("queue/common/a.cc", "tools/a.py", "docs/A.md", "tests/a.json"):
            text = '"/work/main"' if path.endswith((".json", ".py")) else "// see /work/main"
            self.refuses_code(text, path=path, part="workplace")
        self.refuses_code("// a subagent wrote this", part="workplace")
        self.accepts(lint_style, {"queue/common/a.cc": "// see docs/work/main\n"})

    def test_pragma_once(self):
        self.refuses(lint_style, {"queue/a.h": "int a;\n"}, "without #pragma once")


class Formatting(LintCase):
    def test_unformatted(self):
        style = "BasedOnStyle: Google\n"
        self.accepts(lint_style, {".clang-format": style, "queue/common/a.cc": "int a = 1;\n"})
        if lint_style.shutil.which("clang-format") is None:
            self.skipTest("clang-format is not installed")
        if "version 14." not in lint_style.subprocess.getoutput("clang-format --version"):
            self.skipTest("only clang-format 14 checks the formatting")
        self.refuses(lint_style, {".clang-format": style, "queue/common/a.cc": "int  a=1;\n"},
                     "queue/common/a.cc:1: not formatted")


class Rules(LintCase):
    README = {"gm/README.md": "# GM\n\n**GM1** A rule.\n"}
    MARK = {"gm/member.cc": "// GM1: why\n"}
    CHECKER = {"tests/sim/checkers/gm1_order.cc": "\n"}

    def test_rule_with_mark_and_checker(self):
        self.accepts(lint_style, self.README | self.MARK | self.CHECKER)

    def test_rule_without_mark_or_checker(self):
        self.refuses(lint_style, self.README | self.CHECKER, "gm/README.md:3: rule GM1 has no mark")
        self.refuses(lint_style, self.README | self.MARK, "gm/README.md:3: rule GM1 has no checker")

    def test_mark_without_rule(self):
        self.refuses(lint_style, {"gm/member.cc": "\n// GM7\n"}, "gm/member.cc:2: mark of rule GM7")


class Docs(LintCase):
    def test_paths(self):
        files = {"docs/A.md": "See `queue/common/a.cc` and `queue/<file>.cc`,\n`queue/b.cc`.\n",
                 "queue/common/a.cc": "\n"}
        self.refuses(lint_style, files, "docs/A.md:2: names queue/b.cc, which does not exist")

    def test_make_targets(self):
        files = {"docs/A.md": "`make run` and `make magic`\n", "Makefile": "run: build\n\ttrue\n"}
        self.refuses(lint_style, files, "docs/A.md:1: names make magic")


if __name__ == "__main__":
    unittest.main()
