package keycsv

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"weir/internal/customer"
)

const secret = "0123456789abcdef-key"

var zone = time.FixedZone("", 3600)

var options = Options{Zone: zone, Now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}

func read(text string, columns ...string) ([]Row, error) {
	o := options
	o.Columns = columns
	table, err := Read("keys.csv", []byte(text), o)
	return table.Rows, err
}

func TestSpreadsheetsReadTheSame(t *testing.T) {
	hash := fmt.Sprintf("%X", [32]byte(customer.HashOf(secret)))
	for _, text := range []string{
		"customer,key,scopes,expires\nacme," + secret + ",read write,2027-02-01\n",
		"Customer;API Key;Scopes;Expires At;\r\n acme ;" + secret + ";read,write;01.02.2027;\r\n;;;;\r\n",
		"sep=;\r\n\"CUSTOMER\";\"SHA-256\";scope;expiry\r\nacme;" + hash + ";\"read;write\";2027-01-31T23:00:00Z",
		"\nexpires\tscopes\tkey_hash\tconsumer\n2027-01-31 23:00:00+00\tread write\t\\x" + hash + "\tacme\n",
		"customer,key,scopes,expires\racme," + secret + ",read write,2027-02-01 00:00\r",
	} {
		rows, err := read(text)
		if err != nil || len(rows) != 1 {
			t.Errorf("%q: %d rows, %v", text, len(rows), err)
			continue
		}
		r := rows[0]
		same := r.Customer == "acme" && r.Hash == customer.HashOf(secret) && strings.Join(r.Scopes, " ") == "read write"
		if !same || !r.Expires.Equal(time.Date(2027, 2, 1, 0, 0, 0, 0, zone)) {
			t.Errorf("%q: %+v", text, r)
		}
	}
}

func TestFaultsHaveTheirPlaceAndNoKey(t *testing.T) {
	generated := customer.NewSecret()
	for text, want := range map[string]string{
		"":                                     "keys.csv: the table is empty",
		"acme," + secret:                       "keys.csv:1:1: there is no customer column: the first row must name the columns",
		"key\n" + secret:                       "keys.csv:1:1: there is no customer column",
		"customer,key,api key\n":               "keys.csv:1:14: column 3 is a duplicate key column",
		"customer,key\n\n," + secret:           "keys.csv:3:1: the row has no customer",
		"customer,sha256\na," + secret:         "keys.csv:2:3: sha256: not a valid SHA-256 hash",
		"customer,key\na,b," + secret:          "keys.csv:2:5: column 3 has no heading",
		"customer,key\na,\"" + secret:          "keys.csv:2:1: misplaced quote",
		"customer;key\na;1,23457E+19":          "keys.csv:2:3: key: a spreadsheet converted",
		"customer,key\nM\xfcller," + secret:    "keys.csv:2:2: the byte 0xfc is not UTF-8",
		"customer,expires\na,01/02/2027":       "keys.csv:2:3: expires: not a valid time",
		"customer,key,scopes\na,,read":         "keys.csv:2:1: the row describes a key",
		"customer,key\na,\"x\n" + secret + `"`: "keys.csv:2:3: key: the key contains a line break",

		"customer,key\na,sk_live_...abcd": "keys.csv:2:3: key: this looks like a placeholder",
		"customer,key\nNULL," + secret:    "keys.csv:2:1: the row has no customer",

		fmt.Sprintf("customer,sha256\na,%x", customer.HashOf("NULL")): "keys.csv:2:3: sha256: this is the hash of a placeholder",

		"customer,key\na," + generated[:len(generated)-1] + "-": "its checksum is wrong",
	} {
		rows, err := read(text)
		if rows != nil || err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestNullIsAnEmptyCell(t *testing.T) {
	for _, null := range []string{"NULL", `\N`, `"null"`} {
		text := "customer,plan,key,sha256,name,scopes,expires\nacme" + strings.Repeat(","+null, 6)
		rows, err := read(text)
		if err != nil || !reflect.DeepEqual(rows, []Row{{Line: 2, Customer: "acme"}}) {
			t.Errorf("%s: %+v, %v", null, rows, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("customer;key;expires\r\na;\"b\";1.2.2027\n;;\n")
	f.Fuzz(func(t *testing.T, text string) {
		rows, _ := read(text)
		for _, row := range rows {
			if err := customer.CheckName(row.Customer); err != nil {
				t.Error(err)
			}
		}
	})
}
