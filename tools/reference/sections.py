"""Formats the code's tables as Markdown. main.cc defines the fields of the rows."""

import re
import textwrap
from collections.abc import Iterable, Sequence
from typing import Any

from reference.constants import with_unit
from reference.metrics import Metric

Row = dict[str, Any]


def table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |"
             for row in (headings, *rows)]
    return "\n".join([lines[0], "|---" * len(headings) + "|", *lines[1:]])


def code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def escaped(plain: str) -> str:
    return re.sub(r"[<*\\]", r"\\\g<0>", plain)


def wrapped(text: str, indent: str = "") -> str:
    return textwrap.fill(text, 100, subsequent_indent=indent, break_long_words=False,
                         break_on_hyphens=False)


def route(row: Row) -> str:
    notes = row["access"] + ("" if row["in_rabbitmq"] else "; Ringtail only")
    text = f"{row['summary']}. {row['details']}".strip()
    if row["body_limit"]:
        text += f" The body may have {with_unit('bytes', row['body_limit'])}."
    return f"- `{row['method']} {row['path']}` ({notes})\\\n" + wrapped("  " + text, "  ")


def routes(rows: list[Row]) -> str:
    methods = ["GET", "PUT", "POST", "DELETE"]
    groups: dict[str, list[str]] = {}
    for row in sorted(rows, key=lambda row: (row["path"].split("/"), methods.index(row["method"]))):
        prefix = re.match(r"/api/[^/]+", row["path"])
        groups.setdefault(prefix[0] if prefix else "Management UI", []).append(route(row))
    return "\n\n".join(f"### {name}\n\n" + "\n".join(items) for name, items in groups.items())


def metrics_routes(rows: list[Row]) -> str:
    return table(["Path", "Effect"],
                 ([f"`{row['path'].rstrip('/')}`", row["summary"]] for row in rows))


def command(program: str, row: Row) -> str:
    lines = [wrapped(f"{program} {row['name']} {row['synopsis']}", "    ")]
    if row["details"]:
        lines += ["", *map(wrapped, row["details"].splitlines())]
    if row["example"]:
        lines += ["", f"Example: {program} {row['name']} {row['example']}"]
    return "\n".join([f"### {row['name']}\n\n{escaped(row['help'])}.\n\n```text", *lines, "```"])


def commands(rows: list[Row]) -> str:
    groups: dict[str, list[str]] = {}
    for row in rows:
        groups.setdefault(row["group"], []).append(command("ringtailctl", row))
    return "\n\n".join("\n\n".join([f"## {name}", *items]) for name, items in groups.items())


def plugin_commands(rows: list[Row]) -> str:
    return "\n\n".join(command("rabbitmq-plugins", row) for row in rows if row["group"] != "Help")


def absent_commands(rows: list[Row]) -> str:
    return table(["Command", "Reason or alternative"],
                 ([f"`{row['name']}`", escaped(row["instead"])] for row in rows))


def options(rows: list[Row]) -> str:
    def names(row: Row) -> str:
        long_name = f"--{row['name']}" + (f" <{row['argument']}>" if row["argument"] else "")
        return code([f"-{row['short']}", long_name] if row["short"] else [long_name])
    return table(["Option", "Meaning"], ([names(row), escaped(row["help"])] for row in rows))


def setting(row: Row) -> list[str]:
    sources = [letter for letter, key in zip("APO", ("argument", "policy", "operator_policy"))
               if row[key]]
    values = row["values"] + (" (ms)" if row["milliseconds"] else "")
    if row["argument_values"] != row["values"]:
        values += f"; A: {row['argument_values']}"
    effect = row["summary"]
    if skipping := [name for name in row["types"] if row["policy"] and name in row["skipped_by"]]:
        effect += f" A {' or '.join(skipping)} queue [skips the policy](#which-policy-applies)."
    precedence = row["precedence"] if len(sources) > 1 else ""
    if not row["argument"]:
        precedence = precedence.removeprefix("the argument, then ")
    if not row["operator_policy"]:
        precedence = precedence.removesuffix(", then the operator policy")
    targets = ", ".join(row["types"] + ["exchange"] * row["for_exchanges"])
    return [f"`{row['key']}`", re.sub(r"\d{5,}", lambda digits: f"{int(digits[0]):,}", values),
            " ".join(sources), targets + " only" * row["checks_apply_to"], precedence, effect]


def settings(rows: list[Row]) -> str:
    return table(["Name", "Values", "Set by", "Acts on", "Of several", "Effect"],
                 sorted(map(setting, rows)))


def declarations(rows: list[Row]) -> str:
    protocols = {"stomp": "STOMP", "stream_protocol": "stream"}
    return table(
        ["Argument", "Refused by", "Compared by", "Changeable on", "Other protocols"],
        sorted([f"`{row['name']}`",
                *(", ".join(row[key]) for key in ("refused_by", "compared_by", "changeable_on")),
                ", ".join(name for key, name in protocols.items() if row[key])]
               for row in rows if row["argument"]))


def skipped_policies(rows: list[Row]) -> str:
    types = sorted({name for row in rows for name in row["types"]})
    return table(
        ["Queue", "Skips policies with", "Also skips operator policies with"],
        ([name, *(code(sorted(row["key"] for row in rows if row["policy"] and name in row[key]))
                  for key in ("skipped_by", "operator_skipped_by"))] for name in types))


def setting_flags(rows: list[Row]) -> str:
    return table(["Feature flag", "Settings"],
                 ([f"`{flag}`", code(sorted(row["key"] for row in rows if row["flag"] == flag))]
                  for flag in sorted({row["flag"] for row in rows} - {""})))


def metric(name: str, one: Metric) -> list[str]:
    labels = [f"(`{label}`)" if label in one.object_labels else f"`{label}`"
              for label in sorted(one.labels)]
    return [f"`{name}`", one.type, ", ".join(labels),
            escaped(one.help) + ("" if one.summed else ". Not among the sums")]


def metrics(families: dict[str, dict[str, Metric]]) -> str:
    return "\n\n".join(
        f"## {family or 'In every response'}\n\n"
        + table(["Metric", "Type", "Labels", "Meaning"], (metric(*one) for one in found.items()))
        for family, found in families.items())
