from importlib import import_module
from importlib.util import find_spec

name = "django.tasks" if find_spec("django.tasks") else "django_tasks"
task, task_backends = import_module(name).task, import_module(name).task_backends
signals, exceptions = import_module(f"{name}.signals"), import_module(f"{name}.exceptions")
