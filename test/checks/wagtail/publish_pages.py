"""Retitles ten pages as drafts, publishes them with the bulk action, and prints how many the site's search finds."""

import time

from django.contrib.auth.models import User
from django.test import Client
from django.urls import reverse
from home.models import HomePage
from wagtail import hooks

from xcron.django import signals

TITLES = "albatross bittern cormorant dunlin eider fulmar gannet heron ibis jackdaw".split()
results = []


def remember(task_result, **_):
    results.append(task_result)


def wait_for_tasks(seconds):
    """Returns the tasks that have not succeeded by then."""
    deadline = time.monotonic() + seconds
    while (unfinished := [one for one in results if not one.is_finished]) and time.monotonic() < deadline:
        time.sleep(0.1)
        unfinished[0].refresh()
    return [one for one in results if one.status != "SUCCESSFUL"]


@hooks.register("after_bulk_action")
def delay_commit(*_):
    """A task that is enqueued too early then always runs before the commit, however slow the worker is."""
    wait_for_tasks(30)


signals.task_enqueued.connect(remember)
home = HomePage.objects.get()
pages = [home.add_child(instance=HomePage(title=f"Untitled {number}")) for number in range(len(TITLES))]
for page, title in zip(pages, TITLES):
    page.title = title
    page.save_revision()
assert not (failed := wait_for_tasks(120)), failed

browser = Client()
browser.force_login(User.objects.create_superuser("editor"))
action = reverse("wagtail_bulk_action", args=["wagtailcore", "page", "publish"])
response = browser.post(action, query_params={"id": [page.id for page in pages]})
assert response.status_code == 302, response
assert not (failed := wait_for_tasks(120)), failed

found = [title for title in TITLES if f">{title}</a>" in browser.get("/search/", {"query": title}).text]
print(f"search finds {len(found)} of {len(TITLES)} pages, after {len(results)} tasks")
