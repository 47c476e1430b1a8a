CREATE VIEW weir_usage_hourly AS
SELECT h.starts AS hour, h.day, dimensions->>'tenant' AS tenant, dimensions, route, requests, refused, errors, units, bytes_in, bytes_out, seconds
FROM weir_usage_sums JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods h USING (period_id)
JOIN weir_usage_periods d USING (day_starts, day_ends)
WHERE NOT h.is_day AND d.is_day AND NOT d.folded AND policy = '';

CREATE VIEW weir_usage_daily AS
SELECT day, dimensions->>'tenant' AS tenant, dimensions, route, requests, refused, errors, units, bytes_in, bytes_out, seconds
FROM weir_usage_sums JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods USING (period_id)
WHERE is_day AND policy = '';

CREATE VIEW weir_usage_policies AS
SELECT day, dimensions->>'tenant' AS tenant, dimensions, route, policy, requests, refused, errors, units, bytes_in, bytes_out, seconds
FROM weir_usage_sums JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods USING (period_id)
WHERE is_day AND policy <> '';

CREATE VIEW weir_usage_monthly AS
SELECT to_char(day, 'YYYY-MM') AS month, dimensions->>'tenant' AS tenant, dimensions,
    sum(requests) AS requests, sum(refused) AS refused, sum(errors) AS errors, sum(units) AS units,
    sum(bytes_in) AS bytes_in, sum(bytes_out) AS bytes_out, sum(seconds) AS seconds
FROM weir_usage_totals JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods USING (period_id)
WHERE is_day
GROUP BY 1, 3;

CREATE VIEW weir_usage_gaps AS
SELECT * FROM (
    SELECT gateway, journal, taken_at,
        coalesce(lag((run->>1)::bigint) OVER (PARTITION BY journal ORDER BY run->0), 0) + 1 AS first_missing,
        (run->>0)::bigint - 1 AS last_missing
    FROM weir_usage_journals, jsonb_array_elements(taken) AS run
) AS before_run
WHERE first_missing <= last_missing;
