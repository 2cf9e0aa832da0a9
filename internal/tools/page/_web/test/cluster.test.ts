// One story on three instances. Each test goes on where the one before it has ended.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import {
  audit,
  browser,
  card,
  eventually,
  newTab,
  offences,
  press,
  requested,
  says,
  short,
  show,
  views,
  words,
} from "./browser";
import { Shop, token } from "./shop";

const markup = `=<img src=x onerror=alert(1)>'$(echo x)`;
const hostile = `${markup}"&#%+\u001b[31m\u202e`;
const long = short ? () => {} : test;

const shop = new Shop();
for (const customer of [markup, hostile]) shop.enrol(customer);
const showing = { KOLK_HTTP_SHOW_RECORDS: "always" };
const [a, b, c] = await Promise.all([shop.start(showing), shop.start(), shop.start()]);
const page = await newTab(`${a.url}/kolk/`);
const main = page.locator("main");
const header = page.locator("header.top");
const attention = card(page, "Needs attention");
const result = card(page, "Result");
after(() => {
  shop.close();
  return browser.close();
});

async function signIn(page: Page, secret = token) {
  await page.getByLabel("Token").fill(secret);
  await page.keyboard.press("Enter");
}

async function query(store: string, by: string, fields: Record<string, string>, want: string) {
  await show(page, "Query");
  await page.getByRole("combobox", { name: "Store" }).selectOption(store);
  await page.getByRole("combobox", { name: "By" }).selectOption(by);
  for (const [name, value] of Object.entries(fields)) await page.getByRole("textbox", { name }).fill(value);
  await eventually(async () => {
    await press(page, "Run query");
    await result.getByText("Waiting…").waitFor({ state: "hidden" });
    const text = await words(result);
    assert.ok(text.includes(want), text);
  });
}

test("only the right token signs in, and it outlasts a reload", async () => {
  await signIn(page, "guess €");
  await says(main, "The token is wrong.");
  await audit(page, "Sign in");
  await signIn(page, ` ${token} `);
  await says(header, "shop", "Sign out");
  await page.reload();
  await says(header, "shop", "Sign out");
});

test("one instance shows all three", async () => {
  await says(card(page, "Instances"), ...[a, b, c].map(({ name }) => new RegExp(`${name} running \\S+ \\w+ 2 `)));
  await says(main, "Tasks running 6 of 6");
});

long("a healthy application needs no attention", async () => {
  await says(main, "Nothing needs attention", "6 of 6 standbys warm", /Throughput [1-9]/);
  await audit(page, "Healthy");
  await show(page, "Dead letters");
  await says(main, "There are no recent dead letters.");
});

test("a query keeps a hostile key as text and an int64 exact, also in the copied command", async () => {
  shop.buy(hostile, 9007199254740993n);
  shop.buy(hostile, -1);
  const row = '{"events":1,"cents":9007199254740993}';
  await query("totals", "key", { Key: hostile }, `${markup}"&#%+\\u001b[31m\\u202e ${row}`);
  await press(result, "Copy");
  await says(result, "Copied");
  const command = await page.evaluate(() => navigator.clipboard.readText());
  assert.equal(JSON.parse(await shop.paste(command)).key, hostile);
  await page.reload();
  await says(result, row);
});

long("queries read pages and windows, and say what is missing or wrong", async () => {
  await query("totals", "key", { Key: "" }, "The store has no such row.");
  await query("totals", "key", { Key: '"c1"' }, "Quotes and spaces count");
  await query("plans", "prefix", { Prefix: "c" }, "100 rows of plans");
  await page.getByText("Next rows").click();
  await says(result, "50 rows of plans");
  await query("hourly", "range", { "From time": "yesterday" }, "write a time as 2026-01-31T12:00:00Z");
  await query("hourly", "key", { Key: hostile }, "9007199254740993");
  await says(result, "Window start");
  await audit(page, "Query result");
});

test("a record that fails shows with its remedy and its dead letter", async () => {
  await show(page, "Overview");
  await says(attention, "price", "What to do:", /shop dlq list/);
  assert.match(await shop.paste(await words(attention.getByText("shop dlq list"))), /refunds have no price/);
  await attention.getByText("Show dropped records").first().click();
  await says(card(page, "Dead letters"), "refunds have no price", markup, "shop dlq replay");
  assert.equal(await main.locator("img").count(), 0);
});

long("an instance that may not show records hides the keys and values of dead letters", async () => {
  const other = await newTab(`${b.url}/kolk/`);
  await signIn(other);
  await show(other, "Dead letters");
  const letters = card(other, "Dead letters");
  await says(letters, "refunds have no price", "hidden hidden", "KOLK_HTTP_SHOW_RECORDS");
  assert.equal(await words(letters.locator("tbody td").last()), "hidden");
  await other.close();
});

long("a hot key shows with its task's skew", async () => {
  shop.hot = markup;
  await show(page, "Overview");
  await says(attention, markup);
  await attention.getByText("Show hot keys").first().click();
  await says(card(page, "Hot keys").locator("tbody tr").first(), markup, / [5-9]\d% /);
  await says(card(page, "Skew"), /[23]\.\d× average/);
  shop.hot = undefined;
});

long("topology, stores and plots have live numbers", async () => {
  await show(page, "Topology");
  await says(
    card(page, "Topology"),
    /price join · [1-9][\d.K]*\/s 1 failed/,
    /plans table · \S+ 152 entries/,
    /by-customer repartition topic · [1-9]/,
  );
  await show(page, "Stores");
  await says(card(page, "Stores"), /plans keyvalue 152 .*? 0% of 100,000/, /seen .*? \+[\d.K]+\/min/);
  await show(page, "Plots");
  await says(card(page, "Checkpoint time"), /slowest instance [\d.]+ m?s/);
  await says(card(page, "Event-time lag"), /slowest task [\d.]+ m?s/);
});

for (const view of short ? views.slice(0, 3) : views) {
  test(`axe-core finds nothing in ${view}`, async () => {
    await show(page, view);
    await audit(page, view);
  });
}

long("the keyboard reaches a node, and updates leave the focus there", async () => {
  const focused = () => page.evaluate(() => document.activeElement?.textContent ?? "");
  async function enter(text: RegExp) {
    for (let tabs = 0; !text.test(await focused()); tabs++) {
      assert.ok(tabs < 100, `Tab does not reach ${text}`);
      await page.keyboard.press("Tab");
    }
    await page.keyboard.press("Enter");
  }
  await enter(/^Topology$/);
  await enter(/^price.*failed$/);
  await says(card(page, "price"), "Dead letters 1", "Counts restart when a task moves", /Declared at \S+\.go:\d+/);
  const before = await words(header);
  await eventually(async () => assert.notEqual(await words(header), before));
  assert.match(await focused(), /^price/);
  await audit(page, "Node");
});

long("a frozen page stands still while another goes on", async () => {
  await show(page, "Stores");
  await press(page, "Freeze");
  await says(header, "Frozen at");
  const other = await newTab(`${b.url}/kolk/`);
  const before = await words(main);
  await signIn(other);
  for (let i = 0; i < 3; i++) await other.waitForResponse(/status$/);
  await other.close();
  assert.equal(await words(main), before);
  await press(page, "Unfreeze");
  await eventually(async () => assert.notEqual(await words(main), before));
});

long("a pause shows with the command that ends it", async () => {
  await show(page, "Overview");
  await shop.paste("shop pause --execute");
  await says(header, "paused");
  await shop.paste(`${await words(attention.getByText("shop resume"))} --execute`);
  await says(header, "running");
});

test("a killed instance is named, and its own page says that it is stale", async () => {
  await show(page, "Overview");
  const orphan = await newTab(`${c.url}/kolk/#/tasks`);
  await signIn(orphan);
  await says(card(orphan, "Tasks"), `${c.name} running`);
  if (!short) {
    shop.holdRestores(true);
    await show(page, "Tasks");
    await says(card(page, "Standbys"), /standby [\d,]+ ([5-9]|\d\d)(\.\d)? s/);
    await show(page, "Overview");
  }
  c.process.kill("SIGKILL");
  await says(attention, c.name);
  await says(card(page, "Instances"), new RegExp(`${c.name} (unreachable|gone)`));
  await says(orphan.locator("header.top"), "no contact", "This data is stale: the instance does not answer");
  assert.equal(await orphan.locator(".banner").getByText(a.name).getAttribute("href"), `${a.url}/kolk/#/tasks`);
  if (!short) await audit(orphan, "Stale");
  await orphan.close();
});

long("the others restore its tasks", async () => {
  try {
    await says(card(page, "Restores"), /(totals|seen) \d+% [1-9]/, "stalled for");
    await says(main, /Tasks running [0-5] of 6/);
    await audit(page, "Restoring");
  } finally {
    shop.holdRestores(false);
  }
  await says(main, "Tasks running 6 of 6");
  assert.equal(await card(page, "Restores").count(), 0);
});

long("a hanging instance makes its page stale until it answers again", async () => {
  a.process.kill("SIGSTOP");
  await says(header, "This data is stale: no response within 8 s").finally(() => a.process.kill("SIGCONT"));
  await page.getByText("This data is stale").waitFor({ state: "hidden" });
});

test("signing out removes the data and the token", async () => {
  await press(page, "Sign out");
  await says(main, "Sign in to");
  await page.reload();
  await says(main, "Sign in to");
});

test("no request has left the host or had the token in its URL, and no script has failed", () => {
  assert.deepEqual(offences, []);
  assert.ok(requested.some((url) => url.endsWith("/api/v1/status")));
  assert.deepEqual(
    requested.filter((url) => url.includes("s3cret")),
    [],
  );
});
