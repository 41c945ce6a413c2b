"""The style sheet of the HTML report. The report's Content Security Policy allows exactly this text, by its hash."""

from typing import Final

STYLE: Final = """
:root {
  color-scheme: light dark;
  --page: #f4f5f7; --card: #fff; --text: #1b2029; --muted: #596273; --line: #dde1e7; --code: #eef0f4;
  --good: #14713b; --good-soft: #e3f5e9; --bad: #bd2028; --bad-soft: #fdeaea; --warn: #855700; --warn-soft: #fdf2d5;
  --s0: #1f63b5; --s1: #0b8578; --s2: #8a4fc2; --s3: #a86a00;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #101318; --card: #191d25; --text: #e5e8ee; --muted: #9ca6b6; --line: #303744; --code: #252b36;
    --good: #5fd38a; --good-soft: #16301f; --bad: #ff8a8a; --bad-soft: #3a1c20; --warn: #edc05c; --warn-soft: #352b12;
    --s0: #78b3f7; --s1: #4fd0c0; --s2: #c9a0f2; --s3: #edc05c;
  }
}
.good { --tone: var(--good); --soft: var(--good-soft); }
.bad { --tone: var(--bad); --soft: var(--bad-soft); }
.warn { --tone: var(--warn); --soft: var(--warn-soft); }
.quiet { --tone: var(--muted); --soft: var(--code); }
* { box-sizing: border-box; }
body { margin: 0; background: var(--page); color: var(--text); font: 15px/1.5 system-ui, sans-serif; }
main { max-width: 960px; margin: 0 auto; padding: 28px 20px 40px; overflow-wrap: anywhere; }
h1 { display: flex; align-items: center; gap: 12px; margin: 0 0 12px; font-size: 26px; line-height: 1.2; }
h2 { margin: 28px 0 10px; font-size: 18px; }
h3, h4 { margin: 0; font-size: 16px; }
h4 { font-size: 15px; }
p { margin: 6px 0 0; }
code, pre { font: 13px/1.5 ui-monospace, Menlo, Consolas, monospace; background: var(--code); border-radius: 4px; }
code { padding: 2px 6px; color: var(--text); }
pre { margin: 8px 0 0; padding: 10px 12px; white-space: pre-wrap; }
.card { margin: 0 0 10px; padding: 14px 20px; background: var(--card); border: 1px solid var(--line);
  border-radius: 8px; }
.verdict { padding: 22px 20px 18px; border-top: 5px solid var(--tone); }
.traffic { font-size: 17px; font-weight: 600; }
.why, .condition, .note, dt, th, summary, figcaption { color: var(--muted); }
.verdict .why { color: var(--text); }
dl { display: flex; flex-wrap: wrap; gap: 10px 28px; margin: 16px 0 0; padding-top: 14px;
  border-top: 1px solid var(--line); }
dt, th { font-size: 12px; font-weight: 600; }
dd { margin: 0; font-size: 14px; }
.icon { flex: none; width: 14px; height: 14px; fill: none; stroke: currentColor; stroke-width: 2;
  stroke-linecap: round; stroke-linejoin: round; }
h1 .icon { width: 36px; height: 36px; padding: 7px; border-radius: 50%; background: var(--tone); color: var(--card); }
.heading { display: flex; flex-wrap: wrap; align-items: center; gap: 4px 10px; }
.badge { display: inline-flex; align-items: center; gap: 4px; padding: 1px 10px 1px 7px; border-radius: 12px;
  background: var(--soft); color: var(--tone); font-size: 13px; font-weight: 600; }
.note { margin-left: auto; font-size: 13px; }
.metric { margin-top: 14px; padding-top: 14px; border-top: 1px solid var(--line); break-inside: avoid; }
.condition, summary { font-size: 13px; }
summary { margin-top: 6px; cursor: pointer; }
table { width: 100%; border-collapse: collapse; font-size: 14px; font-variant-numeric: tabular-nums; }
th { text-align: left; white-space: nowrap; }
th, td { padding: 6px 20px 6px 0; vertical-align: top; }
td { border-top: 1px solid var(--line); white-space: pre-wrap; }
td:last-child { padding-right: 0; }
td[data-label^="Time"], td[data-label="Verdict"], td[data-label="No."] { white-space: nowrap; }
td[data-label="Event"] { width: 36%; }
td[data-label="By"], td[data-label="Value"] { min-width: 6em; }
figure { margin: 12px 0 0; }
figcaption { display: flex; flex-wrap: wrap; align-items: center; gap: 2px 14px; margin-bottom: 8px; font-size: 13px; }
figcaption code { margin-right: auto; padding: 0; background: none; color: inherit; }
.key { width: 14px; height: 14px; margin-right: 4px; vertical-align: -2px; fill: var(--tone); }
.plot { padding-left: 70px; }
.chart { display: block; overflow: visible; }
.chart text { font-size: 12px; fill: var(--muted); }
.chart .limit { fill: var(--text); font-weight: 600; pointer-events: none; }
.zone { fill: var(--bad); opacity: .09; }
.grid { stroke: var(--line); }
.axis { stroke: var(--muted); }
.threshold { stroke: var(--bad); stroke-width: 1.5; stroke-dasharray: 6 4; }
.trend { stroke: var(--muted); stroke-width: 1.5; }
.baseline { stroke: var(--muted); stroke-dasharray: 2 3; }
.active { fill: var(--card); stroke: var(--muted); stroke-width: 1.5; }
.point { fill: var(--tone); }
ul { margin: 0; padding-left: 20px; }
.remark { display: flex; align-items: flex-start; gap: 10px; margin-top: 10px; }
.remark .badge { flex: none; min-width: 96px; }
.card > details > summary { margin: 0; font-size: 14px; }
.figures { margin: 0; padding: 0; border: 0; gap: 10px 40px; }
.figure { font-size: 26px; font-weight: 600; line-height: 1.2; }
.series { fill: none; stroke-width: 1; stroke-linecap: round; stroke-linejoin: round;
  vector-effect: non-scaling-stroke; }
.key .series { stroke-width: 3; }
.s0 { stroke: var(--s0); }
.s1 { stroke: var(--s1); }
.s2 { stroke: var(--s2); }
.s3 { stroke: var(--s3); }
.failed { color: var(--bad); }
.excluded { color: var(--muted); }
.gap { color: var(--warn); }
.row { fill: currentColor; stroke: currentColor; stroke-width: .6; vector-effect: non-scaling-stroke; }
.band { fill: currentColor; opacity: .16; }
@media (min-width: 641px) {
  td[data-label="Router"], td[data-label="Preview"], td[data-label="Revision"], td[data-label="Role"] {
    overflow-wrap: break-word; }
}
@media (max-width: 640px) {
  .minor { display: none; }
  .remark { flex-direction: column; gap: 2px; }
  main { padding: 12px 10px 24px; }
  h1 { font-size: 21px; }
  .card { padding-left: 14px; padding-right: 14px; }
  .note { width: 100%; }
  thead { display: none; }
  tr { display: block; padding: 6px 0; }
  tr + tr { border-top: 1px solid var(--line); }
  tr td[data-label] { display: flex; width: auto; padding: 1px 0; border: 0; }
  td::before { content: attr(data-label); flex: 0 0 92px; color: var(--muted); font-size: 12px; line-height: 21px; }
  tr td[data-label]:empty { display: none; }
}
"""
