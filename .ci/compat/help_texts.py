"""Finds the help texts of commands, options, routes and fields that differ between two builds, except additions."""

import hashlib
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

from compare import METHODS, Object

# The key is a place and a part of it, such as ("holm vm stop", "--force"). A place's own text has an empty part.
Texts = dict[tuple[str, str], str]

SECTION = re.compile(r"^([A-Z][\w ]*):\n((?:(?: .*)?\n)*)", re.MULTILINE)
OPTION = re.compile(r"^(?: {2}(?=[-<\[])| {6}(?=--))", re.MULTILINE)


def page(command: str, text: str) -> tuple[Texts, list[str]]:
    """Returns the texts in the output of `--help`, and the subcommands. The usage line only repeats the options."""
    about, _, rest = text.partition("Usage: ")
    texts, subcommands = {(command, ""): about}, []
    for title, body in SECTION.findall(rest):
        if re.search(r"^  [a-z]", body, re.MULTILINE):
            subcommands += [name for name in re.findall(r"^  ([a-z][\w-]*)", body, re.MULTILINE) if name != "help"]
            continue
        for number, entry in enumerate(OPTION.split(body)[1:], 1):
            flag = re.match(r"(?:-\w, )?(--[\w-]+)", entry)
            texts[command, flag[1] if flag else f"{title.lower().removesuffix('s')} {number}"] = entry
    # Its text depends on whether the command has a longer help.
    texts.pop((command, "--help"), None)
    return texts, subcommands


def of_program(program: Path, *words: str) -> Texts:
    # The help shows the values of environment variables.
    text = subprocess.check_output([program, *words, "--help"], env={}, stdin=subprocess.DEVNULL, text=True)
    texts, subcommands = page(" ".join([program.name, *words]), text)
    for name in subcommands:
        texts |= of_program(program, *words, name)
    return texts


def described(schema: Object, path: str = "") -> Iterator[tuple[str, str]]:
    """Yields the description and the default of a schema and of its fields. References have their own entries."""
    yield path, schema.get("description", "") + (f" [default: {schema['default']}]" if "default" in schema else "")
    for name, field in schema.get("properties", {}).items():
        yield from described(field, f"{path}.{name}".lstrip("."))
    for part in (*schema.get("allOf", []), *schema.get("oneOf", []), *schema.get("anyOf", []), schema.get("items")):
        if part:
            yield from described(part, path)


def of_api(api: Object) -> Texts:
    texts: Texts = {}
    for name, schema in api["components"]["schemas"].items():
        # utoipa copies the fields of a record into the schema of its list.
        if not name.startswith("List_"):
            for field, text in described(schema):
                texts[name, field] = f"{texts.get((name, field), '')} {text}"
    for path, methods in api["paths"].items():
        for method in (method for method in METHODS if method in methods):
            route, place = methods[method], f"{method.upper()} {path}"
            texts[place, ""] = f"{route.get('summary', '')} {route.get('description', '')}"
            for parameter in route.get("parameters", []):
                texts[place, parameter["name"]] = dict(described(parameter.get("schema", {}) | parameter))[""]
    return texts


def differences(old: Texts, new: Texts) -> dict[str, str]:
    """Returns a report for each difference. Its key ends with a digest, so a further change is a new difference."""
    shared: dict[tuple[str, str, str], list[str]] = {}
    for (place, part), text in sorted(old.items()):
        before, now = " ".join(text.split()), " ".join(new.get((place, part), "(gone)").split())
        if before != now:
            shared.setdefault((part, before, now), []).append(place)
    found = {}
    for (part, before, now), places in shared.items():
        digest = hashlib.sha256("\n".join([now, *places]).encode()).hexdigest()[:6]
        others = f"\n  also in: {', '.join(places[1:])}" if places[1:] else ""
        found[" ".join(filter(None, [places[0], part, f"#{digest}"]))] = f"  before: {before}\n  now:    {now}{others}"
    return found
