CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL);
CREATE TABLE transfers (id text PRIMARY KEY, source int, target int, amount int);
CREATE TABLE audits (at timestamptz DEFAULT clock_timestamp(), token bigint, total int);
INSERT INTO accounts SELECT id, 10000 FROM generate_series(1, 10) AS id;
