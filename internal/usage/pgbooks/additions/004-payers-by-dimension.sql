-- Finds one customer's payers. Each lookup would have to read a list of pending entries, so there is none.
CREATE INDEX IF NOT EXISTS weir_usage_payers_dimensions ON weir_usage_payers USING gin (dimensions jsonb_path_ops) WITH (fastupdate = off);
