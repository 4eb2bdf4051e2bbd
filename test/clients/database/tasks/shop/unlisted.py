from .framework import task


@task
def name():
    return __name__
