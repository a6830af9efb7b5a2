import { readFile, rename, writeFile } from 'node:fs/promises';
import { parseChecksummedJson, toChecksummedJson } from './checksummed-json.ts';
import type { SpaceRecord } from './lent-space.ts';

/** A smaller change of the space is not worth a write. */
const CHANGE_SHARE_MIN = 0.01;

/**
 * Keeps the record of lent space across restarts. It is written before there is a shortage, because other files may
 * then leave no free byte, or arrive while the node is stopped. The node works without the file.
 */
export class SpaceRecordFile {
  readonly #path: string;
  #saved: SpaceRecord | null = null;
  #writing: Promise<void> | null = null;
  #isClosed = false;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns null if the file is missing or corrupt. The directory may have moved to a smaller disk since. */
  async read(totalBytes: number): Promise<SpaceRecord | null> {
    const fields = parseChecksummedJson(await readFile(this.#path, 'utf8').catch(() => ''));
    const isValid = ['periodStartMs', 'bytes', 'previousBytes', 'loadBytes'].every((name) =>
      Number.isFinite(fields?.[name]),
    );
    if (!isValid) return null;
    const { bytes, previousBytes, ...rest } = fields as unknown as SpaceRecord;
    return { ...rest, bytes: Math.min(bytes, totalBytes), previousBytes: Math.min(previousBytes, totalBytes) };
  }

  saveIfChanged(record: SpaceRecord): void {
    if (this.#isClosed) return;
    const saved = this.#saved;
    const hasChanged = (name: 'bytes' | 'previousBytes'): boolean =>
      saved === null || Math.abs(record[name] - saved[name]) > CHANGE_SHARE_MIN * record.bytes;
    if (hasChanged('bytes') || hasChanged('previousBytes')) this.#writing ??= this.#write(record);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writing;
  }

  async #write(record: SpaceRecord): Promise<void> {
    try {
      await writeFile(`${this.#path}.new`, `${toChecksummedJson({ ...record })}\n`, { mode: 0o600, flush: true });
      await rename(`${this.#path}.new`, this.#path);
      this.#saved = record;
    } catch {
      // The previous record stays, and the next call tries again.
    }
    this.#writing = null;
  }
}
