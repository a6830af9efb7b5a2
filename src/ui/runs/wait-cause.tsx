import { describeWaitCause, type WaitReason } from '../../tasks/runs/waits.ts';
import { limitUrl, targetUrl } from '../route.ts';

/** Shows why a run waits, as a phrase that follows "queued". The limit or target links to its page. */
export function WaitCause({ reason, name }: { readonly reason: WaitReason | null; readonly name: string | null }) {
  const text = describeWaitCause({ reason, name });
  const [before, after] = text.split(`\`${name}\``);
  if (name === null || after === undefined) return <>{text}</>;
  const isLimit = reason === 'limit_concurrency' || reason === 'rate_limit';
  return (
    <>
      {before}
      <a href={isLimit ? limitUrl(name) : targetUrl(name)}>{name}</a>
      {after}
    </>
  );
}
