// The service of internal/testing/shoptest as processes, with a broker and steady input.
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

export const token = "s3cret-token";

/** Starts a server on a free port of the loopback interface. */
export async function listen(handler?: RequestListener) {
  const server = createServer(handler).listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  return { server, host: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

export interface Instance {
  name: string;
  url: string;
  log: string;
  process: ChildProcess;
  /** The settings with which another process gets its address and its disk. */
  place: Record<string, string>;
}

const topics = ["events", "plans", "totals", "hourly", "dead", "reminders", "risks", "spending", "leaders"];

export class Shop {
  /** While set, this customer has most of the events. */
  hot?: string;
  private program: string;
  private dir = mkdtempSync(`${tmpdir()}/kolk-page-`);
  private broker = spawn("build/testbroker", topics, {
    stdio: ["pipe", "pipe", "inherit"],
  });
  private address = once(createInterface(this.broker.stdout), "line");
  private processes: ChildProcess[] = [this.broker];
  private events = 0;
  private traffic = setInterval(() => {
    for (let i = 0; i < 12; i++) this.buy(`c${Math.floor(Math.random() * 150)}`, 100);
    for (let i = 0; this.hot && i < 300; i++) this.buy(this.hot, 1);
  }, 200);

  constructor(program = "shop") {
    this.program = program;
    for (let i = 0; i < 150; i++) this.enrol(`c${i}`);
    process.on("exit", () => this.close());
  }

  /** Starts an instance, by default with an empty disk. Its log is in build/. */
  async start(settings: Record<string, string> = {}): Promise<Instance> {
    const [brokers] = await this.address;
    const { server, host } = await listen();
    await once(server.close(), "close");
    const env = {
      KOLK_BROKERS: brokers,
      KOLK_STATE_DIR: mkdtempSync(`${this.dir}/state-`),
      KOLK_HTTP_LISTEN: host,
      KOLK_HTTP_TOKEN: token,
      KOLK_STANDBYS: "1",
      KOLK_WORKERS: "1",
      KOLK_SESSION_TIMEOUT: "6s",
      KOLK_COMMIT_EVERY: "300ms",
      KOLK_CHECKPOINT_EVERY: "3s",
      KOLK_ON_PROCESS_ERROR: "dead-letter:dead",
      MALL_OUTAGE: `${this.dir}/outage`,
      ...settings,
    };
    const log = `build/${this.program}-${this.processes.length}.log`;
    const file = openSync(log, "w");
    const child = spawn(`build/${this.program}`, { env, stdio: ["ignore", file, file] });
    this.processes.push(child);
    const { KOLK_HTTP_LISTEN: name, KOLK_STATE_DIR } = env;
    return { name, url: `http://${name}`, log, process: child, place: { KOLK_HTTP_LISTEN: name, KOLK_STATE_DIR } };
  }

  /** Runs a command as an operator would paste it into a shell, and returns its output. */
  async paste(command: string) {
    const [brokers] = await this.address;
    const env = { PATH: `${process.cwd()}/build:${process.env.PATH}`, KOLK_BROKERS: brokers, KOLK_HTTP_TOKEN: token };
    return (await promisify(execFile)("sh", ["-c", command], { env })).stdout;
  }

  enrol(customer: string, plan = "basic") {
    this.order({ Topic: "plans", Key: customer, Value: plan, Time: Date.now() - 3_600_000 });
  }

  /** An event with negative cents fails. */
  buy(customer: string, cents: number | bigint) {
    const id = `e${this.events++}`;
    const value = `{"id":"${id}","customer":${JSON.stringify(customer)},"cents":${cents}}`;
    this.order({ Topic: "events", Key: id, Value: value, Time: Date.now() });
  }

  holdRestores(hold: boolean) {
    this.order({ Hold: hold });
  }

  setOutage(on: boolean) {
    if (on) writeFileSync(`${this.dir}/outage`, "");
    else rmSync(`${this.dir}/outage`);
  }

  freezeBroker() {
    clearInterval(this.traffic);
    this.broker.kill("SIGSTOP");
  }

  killBroker() {
    clearInterval(this.traffic);
    this.broker.kill("SIGKILL");
  }

  close() {
    clearInterval(this.traffic);
    for (const child of this.processes) child.kill("SIGKILL");
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }

  private order(order: object) {
    this.broker.stdin.write(`${JSON.stringify(order)}\n`);
  }
}
