package pgbooks

import (
	"context"
	"fmt"

	"weir/internal/remote/postgres"
)

const (
	putDocument = `INSERT INTO weir_usage_invoices (name, content) VALUES ($1::text, $2::bytea) ON CONFLICT DO NOTHING`
	// The column follows is unique. That refuses the second of two writers even if a strict isolation level hides the first.
	addDocument = `INSERT INTO weir_usage_invoices (name, content, follows)
		SELECT $1::text, $2::bytea, sha256(convert_to($4::json::text, 'UTF8'))
		WHERE NOT EXISTS (SELECT FROM weir_usage_invoices
			WHERE starts_with(name, $3::text) AND name NOT IN (SELECT json_array_elements_text($4::json)))
		ON CONFLICT DO NOTHING`
)

// Documents returns the names of the closed months and the versions of prices. They never change, and Fold leaves them alone.
func (b *Books) Documents(ctx context.Context) (names []string, err error) {
	if err := migrate(ctx, b.reader); err != nil {
		return nil, err
	}
	err = get(ctx, b.reader, &names, `SELECT json_agg(name) FROM weir_usage_invoices`)
	return names, err
}

// Document returns the content of one.
func (b *Books) Document(ctx context.Context, name string) ([]byte, error) {
	rows, err := exec(ctx, b.reader, sql(`SELECT content FROM weir_usage_invoices WHERE name = $1::text`, name))
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("weir_usage_invoices has no %s", name)
	}
	return rows[0][0], nil
}

// PutDocument stores a document, unless its name is taken.
func (b *Books) PutDocument(ctx context.Context, name string, content []byte) error {
	return b.writeDocument(ctx, sql(putDocument, name, string(content)))
}

// AddDocument is PutDocument on the condition that every stored name with the prefix is among the known ones.
// It reports whether the document is stored.
func (b *Books) AddDocument(ctx context.Context, name string, content []byte, prefix string, known []string) (added bool, err error) {
	known = append([]string{}, known...) // JSON's null is no array
	if err := b.writeDocument(ctx, sql(addDocument, name, string(content), prefix, known)); err != nil {
		return false, err
	}
	err = get(ctx, b.writer, &added, `SELECT true FROM weir_usage_invoices WHERE name = $1::text`, name)
	return added, err
}

func (b *Books) writeDocument(ctx context.Context, insert postgres.Statement) error {
	if err := migrate(ctx, b.writer); err != nil {
		return err
	}
	return write(ctx, b.writer, insert)
}
