import type { RefObject } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ChartLayout } from './chart-layout.ts';

/** A fitted diagram grows with its viewport up to this scale. */
const FIT_SCALE_MAX = 1.2;
const SCALE_MAX = 3;
const ZOOM_STEP = 1.4;
const WHEEL_PX_PER_STEP = 40;

interface ClientPoint {
  readonly clientX: number;
  readonly clientY: number;
}

/**
 * Sizes the diagram that is the only child of `viewport`. The browser scrolls it, so the wheel and one finger move the
 * page unless the diagram has more to show. Each chart starts fitted, and cannot get smaller than that.
 */
export function useZoom(viewport: RefObject<HTMLElement | null>, chart: ChartLayout) {
  const [scale, setScale] = useState<number | 'fit'>('fit');
  const restoreAnchor = useRef<(() => void) | null>(null);
  const pinchDistance = useRef(0);
  const fit = (): void => setScale('fit');
  useLayoutEffect(fit, [chart]);
  useLayoutEffect(() => restoreAnchor.current?.(), [scale]);

  /** The part of the diagram at `anchor` stays in place. The default is the center of the viewport. */
  const zoomBy = (factor: number, anchor?: ClientPoint): void => {
    const element = viewport.current;
    const diagram = element?.firstElementChild;
    if (element == null || diagram == null) return;
    const frame = element.getBoundingClientRect();
    const before = diagram.getBoundingClientRect();
    const x = anchor?.clientX ?? frame.x + frame.width / 2;
    const y = anchor?.clientY ?? frame.y + frame.height / 2;
    restoreAnchor.current = () => {
      const after = diagram.getBoundingClientRect();
      const growth = after.width / before.width;
      element.scrollBy(after.x + (x - before.x) * growth - x, after.y + (y - before.y) * growth - y);
    };
    const fitScale = Math.min(FIT_SCALE_MAX, frame.width / chart.width, frame.height / chart.height);
    const next = Math.min(SCALE_MAX, (before.width / chart.width) * factor);
    const excessPx = (next - fitScale) * chart.width;
    setScale(excessPx < 1 ? 'fit' : next);
  };
  const zoomIn = (): void => zoomBy(ZOOM_STEP);
  const zoomOut = (): void => zoomBy(1 / ZOOM_STEP);

  const onKeyDown = (event: KeyboardEvent): void => {
    const action = { '+': zoomIn, '=': zoomIn, '-': zoomOut, '0': fit }[event.key];
    if (action === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    action();
  };
  // Browsers report a pinch on a trackpad as the wheel with Ctrl.
  const onWheel = (event: WheelEvent): void => {
    if (!event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    const steps = Math.max(-1, Math.min(1, -event.deltaY / WHEEL_PX_PER_STEP));
    zoomBy(ZOOM_STEP ** steps, event);
  };
  const onTouch = (event: TouchEvent): void => {
    const [one, other] = Array.from(event.touches);
    if (one === undefined || other === undefined) {
      pinchDistance.current = 0;
      return;
    }
    if (event.cancelable) event.preventDefault();
    const distance = Math.hypot(one.clientX - other.clientX, one.clientY - other.clientY);
    const center = { clientX: (one.clientX + other.clientX) / 2, clientY: (one.clientY + other.clientY) / 2 };
    if (event.type === 'touchmove' && pinchDistance.current > 0) zoomBy(distance / pinchDistance.current, center);
    pinchDistance.current = distance;
  };

  const fitWidth = `min(${chart.width * FIT_SCALE_MAX}px, 100cqw, 100cqh * ${chart.width / chart.height})`;
  return {
    isFitted: scale === 'fit',
    width: scale === 'fit' ? fitWidth : `${chart.width * scale}px`,
    zoomIn,
    zoomOut,
    fit,
    handlers: { onKeyDown, onWheel, onTouchStart: onTouch, onTouchMove: onTouch },
  };
}
