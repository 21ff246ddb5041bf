"""The reference of the package `shoal`, from its docstrings and stubs. It is not imported, because it needs rclpy."""
import ast
from collections.abc import Iterator
from pathlib import Path

from .markdown import code, heading, prose

Definition = ast.FunctionDef | ast.ClassDef


def parse(file: Path) -> ast.Module:
    """Reads a module. The methods of a private base class are shown as those of its subclasses."""
    module = ast.parse(file.read_bytes())
    classes = {node.name: node for node in module.body if isinstance(node, ast.ClassDef)}
    for node in classes.values():
        for base in list(node.bases):
            if isinstance(base, ast.Name) and base.id.startswith("_") and base.id in classes:
                node.bases.remove(base)
                node.body += [method for name, method in public(classes[base.id]).items() if name not in public(node)]
    return module


def public(scope: ast.Module | Definition) -> dict[str, Definition]:
    found = [node for node in scope.body if isinstance(node, (ast.FunctionDef, ast.ClassDef))]
    return {node.name: node for node in found if node.name == "__init__" or not node.name.startswith("_")}


def signature(node: Definition) -> str:
    """The head of a function, or the head and the fields of a class."""
    lines = [f"@{ast.unparse(decorator)}" for decorator in node.decorator_list]
    if isinstance(node, ast.FunctionDef):
        result = f" -> {ast.unparse(node.returns)}" if node.returns else ""
        return "\n".join([*lines, f"def {node.name}({ast.unparse(node.args)}){result}"])
    bases = ", ".join(map(ast.unparse, node.bases))
    lines.append(f"class {node.name}({bases})" if bases else f"class {node.name}")
    fields = [ast.unparse(field) for field in node.body if isinstance(field, (ast.Assign, ast.AnnAssign))]
    return "\n".join(lines + [f"    {field}" for field in fields if not field.startswith("_")])


def describe(name: str, typed: Definition, documented: Definition, level: int = 3) -> Iterator[str]:
    """The blocks for a definition whose types may be in a stub, apart from its docstring."""
    yield heading(level, name)
    yield code("python", signature(typed))
    yield prose(ast.get_docstring(documented) or "")
    if isinstance(typed, ast.ClassDef):
        for method, node in public(typed).items():
            yield from describe(f"{typed.name}.{method}", node, public(documented).get(method, node), level + 1)


def exported(package: Path, module: ast.Module) -> Iterator[str]:
    """The blocks for the names that `__init__.py` imports."""
    files = {alias.name: package / f"{node.module}.py"
             for node in module.body if isinstance(node, ast.ImportFrom) for alias in node.names}
    for name, file in sorted(files.items()):
        stub = file.with_suffix(".pyi")
        typed = public(parse(stub if stub.exists() else file))[name]
        yield from describe(f"shoal.{name}", typed, public(parse(file)).get(name, typed))


def reference(package: Path) -> Iterator[str]:
    yield "Generated from the package. [Python](python.md) has an overview by topic."
    yield heading(2, "shoal")
    yield from exported(package, parse(package / "__init__.py"))
    for file in sorted(package.glob("[!_]*.py")):
        module = parse(file)
        yield heading(2, f"shoal.{file.stem}")
        yield prose(ast.get_docstring(module) or "")
        for name, node in public(module).items():
            yield from describe(f"{file.stem}.{name}", node, node)
