/** Measures a page. All functions except `findLayoutFaults` run in the browser. */
import type { Page } from 'playwright-core';

type Box = Pick<DOMRect, 'left' | 'right' | 'top' | 'bottom'>;

/** Allows for rounding and borders. */
const TOLERANCE_PX = 2;

function quote(element: Element): string {
  return `"${(element.getAttribute('aria-label') ?? element.textContent).trim().slice(0, 50) || element.tagName}"`;
}

function intersect(a: Box, b: Box): Box {
  return {
    left: Math.max(a.left, b.left),
    right: Math.min(a.right, b.right),
    top: Math.max(a.top, b.top),
    bottom: Math.min(a.bottom, b.bottom),
  };
}

function hasArea(box: Box): boolean {
  return box.right - box.left > TOLERANCE_PX && box.bottom - box.top > TOLERANCE_PX;
}

function exceedsWidth(box: Box, frame: Box): boolean {
  return box.left < frame.left - TOLERANCE_PX || box.right > frame.right + TOLERANCE_PX;
}

function exceedsHeight(box: Box, frame: Box): boolean {
  return box.top < frame.top - TOLERANCE_PX || box.bottom > frame.bottom + TOLERANCE_PX;
}

/** Returns the element and its ancestors, if they hide or scroll their overflow. */
function listClippers(element: Element | null): Element[] {
  if (element === null) return [];
  const outer = listClippers(element.parentElement);
  return getComputedStyle(element).overflow === 'visible' ? outer : [element, ...outer];
}

/** Leaves out what only screen readers get, and the page behind a dialog. */
function listShown(selector: string): Element[] {
  const root = document.querySelector('dialog[open]') ?? document.body;
  return [...root.querySelectorAll(selector)].filter(
    (element) =>
      element.checkVisibility({ visibilityProperty: true, opacityProperty: true }) &&
      listClippers(element).every((clipper) => getComputedStyle(clipper).clipPath !== 'inset(50%)'),
  );
}

/** Returns the visible part of each line of the element's own text. */
function listLines(element: Element): Box[] {
  const range = document.createRange();
  return [...element.childNodes]
    .filter((node) => node instanceof Text && node.data.trim() !== '')
    .flatMap((node) => {
      range.selectNode(node);
      const frames = listClippers(element).map((clipper) => clipper.getBoundingClientRect());
      return [...range.getClientRects()].map((line) => frames.reduce<Box>(intersect, line));
    })
    .filter(hasArea);
}

function* findTextFaults(): Generator<string> {
  const lines = listShown('*').flatMap((element) => listLines(element).map((box) => ({ element, box })));
  for (const [index, { element, box }] of lines.entries()) {
    const container = element.closest('td, .card, .notice');
    if (container !== null && exceedsWidth(box, container.getBoundingClientRect()))
      yield `text ${quote(element)} is outside its container`;
    for (const other of lines.slice(index + 1)) {
      if (other.element !== element && hasArea(intersect(box, other.box)))
        yield `text ${quote(element)} overlaps ${quote(other.element)}`;
    }
  }
}

function* findControlFaults(): Generator<string> {
  for (const control of listShown('a[href], button, input, select, textarea, summary')) {
    // The days of a year and the sandbox's scenarios are strips that scroll sideways by design.
    if (control.closest('.heat-map-scroller, .ready-links') !== null) continue;
    const box = control.getBoundingClientRect();
    const clippers = listClippers(control.parentElement);
    const containers = [...clippers, control.closest('td, .card, .notice, body') ?? document.body];
    const [nearest] = clippers;
    const isCutOff =
      nearest !== undefined &&
      getComputedStyle(nearest).overflowY === 'hidden' &&
      exceedsHeight(box, nearest.getBoundingClientRect());
    if (isCutOff || containers.some((container) => exceedsWidth(box, container.getBoundingClientRect())))
      yield `control ${quote(control)} is outside its container`;
  }
}

function* findClippedContent(): Generator<string> {
  if (document.documentElement.scrollWidth > innerWidth) yield 'the page scrolls sideways';
  const kinds = { chart: '.statechart svg[role="img"], .statechart text, canvas', table: '.table', name: 'td a bdi' };
  for (const [kind, selector] of Object.entries(kinds)) {
    for (const element of listShown(selector)) {
      const box = element.getBoundingClientRect();
      const frames = listClippers(element.parentElement).map((clipper) => clipper.getBoundingClientRect());
      if (frames.some((frame) => exceedsWidth(box, frame) || exceedsHeight(box, frame)))
        yield `${kind} ${quote(element.closest('.statechart') ?? element)} does not fit`;
    }
  }
}

const MEASURES = [quote, intersect, hasArea, exceedsWidth, exceedsHeight, listClippers, listShown, listLines];
const FINDERS = [findTextFaults, findControlFaults, findClippedContent];

/** Takes all measurements in one script, so that the page cannot update between them. */
export const findLayoutFaults = (page: Page): Promise<string[]> =>
  page.evaluate(`(() => {
    const TOLERANCE_PX = ${TOLERANCE_PX};
    ${MEASURES.join('\n')}
    return [...new Set([${FINDERS.join()}].flatMap((find) => [...find()]))];
  })()`);
