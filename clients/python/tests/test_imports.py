import ast
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

SOURCE = Path(__file__).parent.parent / "src"


def dotted(path: Path) -> str:
    return ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__")


MODULES = {dotted(path): path for path in SOURCE.rglob("*.py")}


def imports(path: Path) -> Iterator[str]:
    """Yields the modules that a file imports, also in functions and under TYPE_CHECKING."""
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = resolve_name("." * node.level + (node.module or ""), dotted(path.parent))
            for alias in node.names:
                submodule = f"{base}.{alias.name}"
                yield submodule if submodule in MODULES else base


def test_no_import_cycles() -> None:
    graph = {name: set(imports(path)) for name, path in MODULES.items()}
    assert "conclave._client" in graph["conclave"]
    TopologicalSorter(graph).prepare()  # raises a CycleError that lists the modules


def test_no_cycles_between_packages() -> None:
    """A module at the top level counts as a package of its own."""

    def package(module: str) -> str:
        return ".".join(module.split(".")[:2])

    graph: dict[str, set[str]] = {}
    for name, path in MODULES.items():
        graph.setdefault(package(name), set()).update(
            {package(each) for each in imports(path)} - {package(name)}
        )
    assert "conclave._rpc" in graph["conclave._lease"]
    TopologicalSorter(graph).prepare()
