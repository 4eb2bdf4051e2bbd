"""Prints the documented names of one installation of conclave that another lacks or has changed incompatibly.

Usage: compatible.py OLD_SITE NEW_SITE <MANUAL
"""

import ast
import importlib
import inspect
import pkgutil
import re
import sys
import textwrap
import typing
from inspect import Parameter

POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)
public_classes = set()


def ours(value):
    return getattr(value, "__module__", "").split(".")[0] == "conclave"


def attributes(cls):
    """Returns the names that a class declares or assigns to self."""
    names = set(inspect.get_annotations(cls))
    if not typing.is_typeddict(cls):
        for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(cls)))):
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                if isinstance(node.value, ast.Name) and node.value.id == "self":
                    names.add(node.attr)
    return names


def describe(path, value, found):
    """Adds a name and its members to `found`: a function as itself, and anything else as None."""
    found[path] = value if inspect.isfunction(value) else None
    if typing.get_origin(value) is typing.Literal:
        found.update({f"{path}[{option!r}]": None for option in typing.get_args(value)})
    if not inspect.isclass(value) or not ours(value):
        return
    public_classes.add(value)
    for base in reversed(value.__mro__):
        if issubclass(value, BaseException):
            found[f"{path} as a {base.__name__}"] = None
        if not ours(base):
            continue
        found.update({f"{path}.{name}": None for name in attributes(base) if not name.startswith("_")})
        for name, member in vars(base).items():
            if ours(type(member)) and hasattr(member, "__get__"):  # a method behind a descriptor
                member = getattr(base, name)
            member = getattr(member, "__func__", member)
            if not name.startswith("_") or (name.endswith("__") and inspect.isfunction(member)):
                describe(f"{path}.{name}", member, found)


def load(site):
    """Returns the public names of an installation."""
    for name in [name for name in sys.modules if name.split(".")[0] == "conclave"]:
        del sys.modules[name]
    sys.path.insert(0, site)
    package = importlib.import_module("conclave")
    assert package.__file__.startswith(site), package.__file__
    found = {}
    # conclave.django can be imported only in a Django project.
    modules = pkgutil.walk_packages(package.__path__, "conclave.", onerror=lambda _: None)
    for name in ["conclave"] + [m.name for m in modules if m.name != "conclave.django"]:
        if "._" in name:
            continue
        module = importlib.import_module(name)
        declared = [n for n, v in vars(module).items() if n[0] != "_" and (ours(v) or typing.get_origin(v))]
        for public in getattr(module, "__all__", declared):
            describe(f"{name}.{public}", getattr(module, public), found)
    return found


def changes(old, new):
    """Yields why a call of the function `old` could fail or mean something else with `new`."""
    if new is None or inspect.iscoroutinefunction(old) != inspect.iscoroutinefunction(new):
        yield "is another kind of member"
        return
    before, after = inspect.signature(old).parameters, inspect.signature(new).parameters
    for position, (name, was) in enumerate(before.items()):
        now = after.get(name)
        if was.kind in VARIADIC:
            if all(p.kind != was.kind for p in after.values()):
                yield f"has lost {was}"
        elif now is None or now.kind not in (was.kind, Parameter.POSITIONAL_OR_KEYWORD):
            yield f"has lost the parameter {name}"
        elif was.kind in POSITIONAL and list(after).index(name) != position:
            yield f"has moved the parameter {name}"
        elif was.default is not was.empty and now.default is now.empty:
            yield f"requires the parameter {name}"
        elif isinstance(was.default, (int, float, str)) and now.default != was.default:
            yield f"has another default for {name}"
    for name, now in after.items():
        if name not in before and now.default is now.empty and now.kind not in VARIADIC:
            yield f"requires the new parameter {name}"


def is_documented(path, manual):
    """Reports whether the manual has a name's last word. For a constructor, it must show a call."""
    words = re.findall(r"\w+", path)
    if words[-1] == "__init__":
        return re.search(rf"\b{words[-2]}\(", manual) is not None
    word = words[-2] if words[-1].startswith("__") else words[-1]
    return re.search(rf"\b{word}\b", manual) is not None


def is_internal(path, function):
    """Reports whether a name is a constructor that needs an object of a private class."""
    kinds = [p.annotation for p in inspect.signature(function).parameters.values() if p.default is p.empty]
    private = [kind for kind in kinds if inspect.isclass(kind) and ours(kind) and kind not in public_classes]
    return path.endswith(".__init__") and bool(private)


manual = sys.stdin.read()
old_names, new_names = load(sys.argv[1]), load(sys.argv[2])
for path, function in sorted(old_names.items()):
    if not is_documented(path, manual):
        continue
    if path not in new_names:
        print(path, "is missing")
    elif function and not is_internal(path, function):
        for change in changes(function, new_names[path]):
            print(path, change)
