from .framework import task

urlpatterns = []


@task
def name():
    return __name__
