import axe from "axe-core";
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { chromium, type Locator, type Page } from "playwright-core";

export const short = process.env.FORM === "short";
export const views = [
  "Overview",
  "Topology",
  "Tasks",
  "Stores",
  "Hot keys",
  "Plots",
  "Dead letters",
  "Query",
  "Records",
];
export const desktop = { width: 1360, height: 860 };
export const phone = { width: 390, height: 740 };
const patience = 60_000;

export const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });

/** What no tab may do: throw, open a dialog, break its content security policy, or ask another host. */
export const offences: string[] = [];
export const requested: string[] = [];

export async function newTab(url: string) {
  const page = await browser.newPage({ viewport: desktop, permissions: ["clipboard-read", "clipboard-write"] });
  page.setDefaultTimeout(patience);
  page.on("pageerror", (error) => offences.push(`${error.stack}`));
  page.on("dialog", (dialog) => {
    offences.push(`dialog ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("console", (message) => /Content.Security.Policy/.test(message.text()) && offences.push(message.text()));
  page.on("request", (request) => {
    requested.push(request.url());
    const foreign = !request.isNavigationRequest() && new URL(request.url()).origin !== new URL(page.url()).origin;
    if (foreign) offences.push(`request to ${request.url()}`);
  });
  await eventually(() => fetch(url));
  await page.goto(url);
  return page;
}

/** Repeats a check until it passes. */
export async function eventually(check: () => Promise<unknown>) {
  for (const deadline = Date.now() + patience; ; await setTimeout(100)) {
    try {
      return void (await check());
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

export const words = async (where: Locator) => (await where.innerText()).replace(/\s+/g, " ");

export const says = (where: Locator, ...all: (string | RegExp)[]) =>
  eventually(async () => {
    const text = await words(where);
    for (const want of all)
      assert.ok(typeof want === "string" ? text.includes(want) : want.test(text), `no ${want} in: ${text}`);
  });

/** Whether the middle of an element is on the screen, and nothing covers it. */
export const isInSight = (where: Locator) =>
  where.evaluate((element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  });

export const card = (page: Page, title: string) =>
  page.locator("section", { has: page.locator("h2").getByText(title, { exact: true }) });

export const press = (where: Page | Locator, name: string) => where.getByRole("button", { name, exact: true }).click();

export async function show(page: Page, view: string) {
  await page.locator("nav").getByText(view).click();
  await page.locator("nav [aria-current]", { hasText: view }).waitFor();
  await page.getByText("Loading…").waitFor({ state: "hidden" });
}

/** Runs axe-core in both themes and at phone width, and leaves screenshots. The short form has only the first. */
export async function audit(page: Page, name: string) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const looks = [
    ["dark", "dark", desktop],
    ["phone", "dark", { width: 360, height: 740 }],
    ["light", "light", desktop],
  ] as const;
  await page.mouse.move(0, 0);
  const faults: string[] = [];
  for (const [look, colorScheme, viewport] of short ? looks.slice(0, 1) : looks) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    await page.locator(`[data-theme=${colorScheme}]`).waitFor();
    const found = await page.evaluate(async () => {
      scrollTo(0, 0);
      const { violations } = await (window as unknown as { axe: typeof axe }).axe.run({ resultTypes: ["violations"] });
      const all = violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`);
      return document.documentElement.scrollWidth > innerWidth ? [...all, "the page scrolls sideways"] : all;
    });
    faults.push(...found.map((fault) => `${name}, ${look}: ${fault}`));
    const path = `build/shots/${name.toLowerCase().replaceAll(" ", "-")}-${look}.png`;
    if (!short)
      await page.screenshot({
        path,
        fullPage: true,
        caret: "initial",
        clip: { x: 0, y: 0, ...viewport, height: 1800 },
      });
  }
  assert.deepEqual(faults, []);
}
