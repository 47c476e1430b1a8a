CREATE TABLE weir_control (fleet text, n bigint, data bytea NOT NULL, PRIMARY KEY (fleet, n));
INSERT INTO weir_control VALUES ('sample', 7, 'x');
