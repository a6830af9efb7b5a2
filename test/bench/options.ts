/** Returns the options of a benchmark. If `parse` throws, prints the cause and the usage, and returns null. */
export function parseOrPrintUsage<Options>(parse: () => Options, usage: string): Options | null {
  try {
    return parse();
  } catch (error) {
    console.error(`${(error as Error).message}\n${usage}`);
    process.exitCode = 2;
    return null;
  }
}
