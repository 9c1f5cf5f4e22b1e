-- compatible-from: 1
--
-- Clients add to this count directly. In rollups, workers of earlier releases would delete it when they sum the rows.

alter table millrace.totals add column if not exists step_failures bigint not null default 0;

comment on column millrace.totals.step_failures is 'Attempts of steps that threw or timed out (append_rollups).';
