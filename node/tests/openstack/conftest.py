"""One closed cluster of three daemons for all tests. Each test works in its own project."""

import itertools

import pytest

from site_under_test import Site

numbers = itertools.count(1)


@pytest.fixture(scope="session")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("site"))
    try:
        site.start()
        yield site
    finally:
        site.stop()


@pytest.fixture
def project(site):
    name = f"project{next(numbers)}"
    site.holm("project", "create", name)
    return name


@pytest.fixture
def admin(site, project):
    return site.user(project, "administrator")


@pytest.fixture
def operator(site, project):
    return site.user(project, "operator")
