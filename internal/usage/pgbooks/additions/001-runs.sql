CREATE TABLE weir_usage_runs (
    entry   text PRIMARY KEY,
    value   jsonb NOT NULL,
    changed bigint NOT NULL
);
CREATE INDEX ON weir_usage_runs (changed);
ALTER TABLE weir_usage_journals ADD COLUMN ranges jsonb;
