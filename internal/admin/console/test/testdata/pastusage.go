// Command pastusage writes earlier days into a usage store, which no request can do. It reads them from standard input, as JSON.
//
//	go run pastusage.go DATA_DIR
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
)

// minute is what some customers used at one time.
type minute struct {
	At   time.Time
	Rows []struct {
		Customer, Route, Policy string
		usage.Counts
	}
}

func main() {
	if err := write(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func write(dir string) error {
	var minutes []minute
	if err := json.NewDecoder(os.Stdin).Decode(&minutes); err != nil {
		return err
	}
	var records []usage.Record
	for i, m := range minutes {
		record := usage.Record{Gateway: "past", Journal: "past", Number: uint64(i + 1), Minute: m.At.Truncate(time.Minute)}
		for _, row := range m.Rows {
			key := usage.Key{Payer: usage.NewPayer(map[string]string{"customer": row.Customer}), Route: row.Route, Policy: row.Policy}
			record.Rows = append(record.Rows, usage.Row{Key: key, Counts: row.Counts})
		}
		records = append(records, record)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	store, err := filebooks.Open(dir, books.Options{})
	if err != nil {
		return err
	}
	return errors.Join(store.Take(context.Background(), records), store.Close())
}
