// Applies the theme that is stored in this browser, if any, before the first paint.
try {
  const chosen = localStorage.getItem('xcron-theme');
  if (chosen === 'light' || chosen === 'dark') document.documentElement.dataset.theme = chosen;
} catch {
  // If the browser blocks storage, the system theme applies.
}
