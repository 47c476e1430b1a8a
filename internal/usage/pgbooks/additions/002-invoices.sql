CREATE TABLE weir_usage_invoices (
    name    text COLLATE "C" PRIMARY KEY,
    content bytea NOT NULL,
    follows bytea UNIQUE
);
