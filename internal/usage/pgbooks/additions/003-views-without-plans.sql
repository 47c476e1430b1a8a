-- Usage records its plan as the dimension ~plan. The views sum over it, so that each payer keeps one row.
CREATE OR REPLACE VIEW weir_usage_hourly AS
SELECT h.starts AS hour, h.day, dimensions->>'tenant' AS tenant, dimensions - '~plan' AS dimensions, route,
    sum(requests)::bigint AS requests, sum(refused)::bigint AS refused, sum(errors)::bigint AS errors,
    least(sum(units), 9223372036854775807)::bigint AS units,
    sum(bytes_in)::bigint AS bytes_in, sum(bytes_out)::bigint AS bytes_out, sum(seconds) AS seconds
FROM weir_usage_sums JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods h USING (period_id)
JOIN weir_usage_periods d USING (day_starts, day_ends)
WHERE NOT h.is_day AND d.is_day AND NOT d.folded AND policy = ''
GROUP BY 1, 2, 3, 4, 5;

CREATE OR REPLACE VIEW weir_usage_daily AS
SELECT day, dimensions->>'tenant' AS tenant, dimensions - '~plan' AS dimensions, route,
    sum(requests)::bigint AS requests, sum(refused)::bigint AS refused, sum(errors)::bigint AS errors,
    least(sum(units), 9223372036854775807)::bigint AS units,
    sum(bytes_in)::bigint AS bytes_in, sum(bytes_out)::bigint AS bytes_out, sum(seconds) AS seconds
FROM weir_usage_sums JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods USING (period_id)
WHERE is_day AND policy = ''
GROUP BY 1, 2, 3, 4;

CREATE OR REPLACE VIEW weir_usage_policies AS
SELECT day, dimensions->>'tenant' AS tenant, dimensions - '~plan' AS dimensions, route, policy,
    sum(requests)::bigint AS requests, sum(refused)::bigint AS refused, sum(errors)::bigint AS errors,
    least(sum(units), 9223372036854775807)::bigint AS units,
    sum(bytes_in)::bigint AS bytes_in, sum(bytes_out)::bigint AS bytes_out, sum(seconds) AS seconds
FROM weir_usage_sums JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods USING (period_id)
WHERE is_day AND policy <> ''
GROUP BY 1, 2, 3, 4, 5;

CREATE OR REPLACE VIEW weir_usage_monthly AS
SELECT to_char(day, 'YYYY-MM') AS month, dimensions->>'tenant' AS tenant, dimensions - '~plan' AS dimensions,
    sum(requests) AS requests, sum(refused) AS refused, sum(errors) AS errors, sum(units) AS units,
    sum(bytes_in) AS bytes_in, sum(bytes_out) AS bytes_out, sum(seconds) AS seconds
FROM weir_usage_totals JOIN weir_usage_payers USING (payer_id) JOIN weir_usage_periods USING (period_id)
WHERE is_day
GROUP BY 1, 2, 3;
