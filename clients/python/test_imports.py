"""Tests the imports between the modules of the package. These tests need no node."""

import ast
import unittest
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

ROOT = Path(__file__).parent
MODULES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for path in ROOT.glob("xcron/**/*.py")
}


def find_imports(path: Path) -> Iterator[str]:
    """Yields the modules that a file imports, also inside functions and under `TYPE_CHECKING`."""
    package = ".".join(path.parent.relative_to(ROOT).parts)
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            source = resolve_name("." * node.level + (node.module or ""), package)
            for alias in node.names:
                submodule = f"{source}.{alias.name}"
                yield submodule if submodule in MODULES else source


class ImportsTest(unittest.TestCase):
    def test_modules_form_no_cycle(self) -> None:
        imports = {name: list(find_imports(path)) for name, path in MODULES.items()}
        self.assertIn("xcron._app", imports["xcron"])
        try:
            TopologicalSorter(imports).prepare()
        except CycleError as error:
            self.fail(" imports ".join(reversed(error.args[1])))


if __name__ == "__main__":
    unittest.main()
