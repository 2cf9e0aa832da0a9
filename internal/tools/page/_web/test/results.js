// A reporter for "node --test" in the format of "go test -json", so that .ci/total counts these tests too.
export default async function* (events) {
  const line = (Action, Test) => `${JSON.stringify({ Action, Package: "internal/tools/page/_web", Test })}\n`;
  for await (const { type, data } of events) {
    if (type === "test:pass") yield line(data.skip || data.todo ? "skip" : "pass", data.name);
    if (type === "test:fail") yield line("fail", data.name);
  }
}
