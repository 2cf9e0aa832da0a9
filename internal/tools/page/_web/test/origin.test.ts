// The instance has no token for reads, and the other origin knows the one for writes. So only the origin protects.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { browser, eventually, newTab, says } from "./browser";
import { listen, Shop, token } from "./shop";

const shop = new Shop();
const { url } = await shop.start({ KOLK_HTTP_TOKEN: "", KOLK_HTTP_WRITE_TOKEN: token, KOLK_STANDBYS: "0" });
const { host } = await listen((_, response) =>
  response.setHeader("Content-Type", "text/html").end(`<iframe src="${url}/kolk/"></iframe>`),
);
const own = await newTab(`${url}/kolk/`);
const other = await newTab(`http://${host}/`);
after(() => {
  shop.close();
  return browser.close();
});

/** Returns what a script of the page learns from a request. */
const ask = (page: Page, path: string, init: Omit<RequestInit, "body" | "signal"> & { body?: string } = {}) =>
  page.evaluate(
    ({ url, init }) =>
      fetch(url, init).then(
        async (r) => `${r.status} ${await r.text()}`,
        () => "refused",
      ),
    { url: url + path, init },
  );

const row = "/stores/totals?key=ann";
shop.enrol("ann");

test("without a token the page opens at once", async () => {
  await says(own.locator("main"), "Tasks running 6 of 6");
  assert.equal(await own.getByText("Sign out").count(), 0);
});

test("another origin can neither read nor frame the page", async () => {
  shop.buy("ann", 7);
  for (const path of [
    row,
    "/health",
    ...["status", "history", "topology", "dead-letters", "records?topic=events"].map((name) => `/kolk/api/v1/${name}`),
  ]) {
    await eventually(async () => assert.match(await ask(own, path), /^200 \{/));
    assert.equal(await ask(other, path), "refused", path);
  }
  assert.match(other.frames()[1]!.url(), /^chrome-error:/);
});

test("another origin cannot write", async () => {
  const body = JSON.stringify({
    ID: "1",
    Op: "erase",
    Store: "totals",
    Key: btoa("ann"),
    Expect: "any",
    Execute: true,
  });
  const erase = (page: Page, mode: RequestMode) =>
    ask(page, "/kolk/api/v1/corrections", { method: "POST", mode, body, headers: { "Kolk-Write-Token": token } });
  assert.equal(await erase(other, "cors"), "refused");
  await erase(other, "no-cors");
  assert.match(await ask(own, row), /"cents":7/);

  await eventually(async () => assert.match(await erase(own, "cors"), /^200 /));
  assert.match(await ask(own, row), /^404 /);
});
