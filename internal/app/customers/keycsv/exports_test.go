package keycsv

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"weir/internal/customer"
)

func sample(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readOne reads a table with one row, and fails the test if that is refused.
func readOne(t *testing.T, text string, columns ...string) Row {
	t.Helper()
	rows, err := read(text, columns...)
	if err != nil || len(rows) != 1 {
		t.Fatalf("%q: %d rows, %v", text, len(rows), err)
	}
	return rows[0]
}

func expectRefusal(t *testing.T, text, want string, columns ...string) {
	t.Helper()
	if _, err := read(text, columns...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
		t.Errorf("%q: %v, want %q", text, err, want)
	}
}

// withCell returns a table with one key and one further column.
func withCell(heading, cell string) string {
	return "customer,key," + heading + "\nacme," + secret + `,"` + strings.ReplaceAll(cell, `"`, `""`) + "\"\n"
}

// PostgreSQL 15, MariaDB 10.11, jq and Python's csv module wrote these files from the same three rows.
func TestRealExportsReadTheSame(t *testing.T) {
	for _, name := range []string{
		"postgres-copy.csv", "postgres-copy.tsv", "psql-unaligned.txt", "mysql-batch.tsv", "jq.csv", "jq.tsv", "python.csv",
	} {
		table, err := Read(name, []byte(sample(t, name)), options)
		if err != nil || len(table.Rows) != 3 {
			t.Errorf("%s: %d rows, %v", name, len(table.Rows), err)
			continue
		}
		for i, want := range []struct {
			customer, key, scopes string
			expires               time.Time
			disabled              bool
		}{
			{customer: "O’Neill & Söhne, Ltd.", key: "5d0c8e1f7a3b4c92e6f1d0aa", scopes: "read orders:write", expires: time.Unix(4076022600, 0)},
			{customer: "株式会社「山田」・東京", key: "91b7f3a0c6e24d58b0a7c3ee", disabled: true},
			{customer: `ООО "Ромашка"`, key: "77aa41c09be24d58b0a7c3f1", disabled: true},
		} {
			r := table.Rows[i]
			same := r.Customer == want.customer && r.Hash == customer.HashOf(want.key) && strings.Join(r.Scopes, " ") == want.scopes
			if !same || !r.Expires.Equal(want.expires) || r.Disabled != want.disabled {
				t.Errorf("%s: %+v, want %+v", name, r, want)
			}
		}
		if len(table.Warnings) != 1 || !strings.Contains(table.Warnings[0], `ignored: "id", "created_at"`) {
			t.Errorf("%s: the warnings are %q", name, table.Warnings)
		}
	}
}

func TestOtherSystemsColumns(t *testing.T) {
	for _, text := range []string{
		"Name,key,description,Enabled,usageplanIds\nacme," + secret + ",An imported key,TRUE,c7y23b",
		"Enabled,Name,UsageplanIds,key\n,acme,'c7y23b,glvrsr'," + secret,
		"id,value,name,enabled,createdDate,lastUpdatedDate,stageKeys\nx1," + secret + ",acme,true,1,2,[]",
		"id,created_at,consumer_id,key,tags,ttl,ws_id,id,username,custom_id\n1,2,3," + secret + ",{a},,4,3,acme,crm-17",
		"username,custom_id,key\n,acme," + secret,
		",company,email,token,last_active_at\n0,acme,a@example.com," + secret + ",2026-01-01",
		"customer, key\nacme, \"" + secret + "\"\ncustomer,key\n",
	} {
		if r := readOne(t, text); r.Customer != "acme" || r.Hash != customer.HashOf(secret) || r.Disabled {
			t.Errorf("%q: %+v", text, r)
		}
	}
	expectRefusal(t, "username,custom_id,key\n,acme,"+secret+"\nacme,,other", "keys.csv:2:1: the row has no customer, and its custom_id")
	expectRefusal(t, "customer,note,key,tags\nacme,one, two,"+secret+",", "column 5 has no heading")
	expectRefusal(t, "customer,kye\nacme,"+secret, "no key column")
	expectRefusal(t, "tenant,"+secret, "no key column")
	expectRefusal(t, "customer\tkey\tnote\nacme\t\""+secret+"\"\t\"a", "the key is in quotes")
}

func TestColumnsThatMayRestrictAreNotIgnored(t *testing.T) {
	for _, heading := range []string{
		"expirse", "exipres", "epxires_at", "Expries", "disbled", "is_dsiabled", "enbled", "actve", "revokd", "deletd_at", "scpoes", "pln", //nolint:misspell // on purpose
		"exp", "endDate", "expires_in", "valid_from", "locked", "account_status", "permissions", "allowed_ips", "secret",
		"discarded_at", "terminated_at", "closed_at", "destroyed_at", "frozen", "ip_whitelist", "allowlist", "denylist", "blacklist",
		"read_only", "readOnly", "can_write", "ips", "cidr", "restrictions", "referrers", "origins", "role", "acl", "starts_at",
	} {
		text := withCell(heading, "2027-02-01")
		expectRefusal(t, text, "may restrict the keys")
		if r := readOne(t, text, "3=ignore"); !r.Expires.IsZero() {
			t.Errorf("%s was not ignored", heading)
		}
		if r := readOne(t, text, strings.ToUpper(heading)+"=expires"); r.Expires.IsZero() {
			t.Errorf("%s was not read as expires", heading)
		}
	}
	expectRefusal(t, withCell("a", ""), "no such heading", "b=ignore")
	expectRefusal(t, withCell("a", ""), "use HEADING=ROLE", "a=expirse")
	expectRefusal(t, "acme,"+secret, "must name the columns", "1=customer", "2=key")
}

func TestColumnsThatDisable(t *testing.T) {
	for heading, cells := range map[string]struct{ works, disabled, refused string }{
		"Enabled":    {"t,TRUE,1,yes,1.0,0x01", `f,False,0,no,\0`, ",NULL,2,maybe"},
		"is_revoked": {",NULL,f,false,0,None", "t,True,1,Y", "-1,maybe,active"},
		"deletedAt":  {",NaT,0000-00-00,0001-01-01T00:00:00Z", "2026-01-01,1767225600,-infinity", "01/02/2026"},
		"STATUS":     {"active,Enabled", "revoked,SUSPENDED,inactive", ",1,pending"},
	} {
		for cell := range strings.SplitSeq(cells.works, ",") {
			if r := readOne(t, withCell(heading, cell)); r.Disabled || !r.Expires.IsZero() {
				t.Errorf("%s %q ends the key", heading, cell)
			}
		}
		for cell := range strings.SplitSeq(cells.disabled, ",") {
			if !readOne(t, withCell(heading, cell)).Disabled {
				t.Errorf("%s %q lets the key work", heading, cell)
			}
		}
		for cell := range strings.SplitSeq(cells.refused, ",") {
			expectRefusal(t, withCell(heading, cell), "keys.csv:2:")
		}
	}
	r := readOne(t, "customer,key,revoked_at,expires\nacme,"+secret+",2027-06-01,2028-01-01")
	if r.Disabled || !r.Expires.Equal(time.Date(2027, 6, 1, 0, 0, 0, 0, zone)) {
		t.Errorf("a future revocation: %+v", r)
	}
}

func TestTimes(t *testing.T) {
	want := time.Date(2027, 3, 1, 4, 30, 0, 0, time.UTC)
	for _, cell := range []string{
		"2027-03-01 10:00:00+05:30", "2027-03-01T10:00:00+0530", "2027-03-01 10:00 +05:30", "2027-02-28 20:30:00.000-08",
		"2027-03-01 04:30:00 UTC", "2027-03-01 04:30:00Z", "2027-03-01t04:30:00z", "2027-03-01 4:30 gmt", "2027-03-01 06:30:00 UTC+2",
		"2027-03-01 05:30:00 +0100 CET", "2027-03-01T05:30+01:00[Europe/Paris]", "2027/03/01 05:30:00", "2027-03-01 05:30:00.000000",
		"Mon, 01 Mar 2027 04:30:00 GMT", "1803875400", "1803875400.0", "1803875400000",
	} {
		if got := readOne(t, withCell("expires", cell)).Expires; !got.Equal(want) {
			t.Errorf("%s is read as %v", cell, got)
		}
	}
	for _, cell := range []string{"2027-03-01 10:00:00 IST", "2027-02-30 10:00:00+00", "2027-03-01 10:00:00+99", "3600", "20270301", "true"} {
		expectRefusal(t, withCell("expires", cell), "not a valid time")
	}
}

func TestScopesAsArrays(t *testing.T) {
	for want, cells := range map[string][]string{
		"a b/c":       {"{a,b/c}", `{"a",b/c,NULL}`, `["a", "b\/c"]`, "[\n \"a\",\n \"b/c\"\n]", "['a', 'b/c']", "('a', 'b/c')", "[a b/c]"},
		"":            {"{}", "[]", "set()", "{NULL}", "[null]"},
		"{tenant}:ro": {"{tenant}:ro"},
	} {
		for _, cell := range cells {
			if got := strings.Join(readOne(t, withCell("scopes", cell)).Scopes, " "); got != want {
				t.Errorf("%s is read as %q", cell, got)
			}
		}
	}
	for _, cell := range []string{`{"no admin"}`, `{"admin":false}`, "{{a},{b}}", "{a,b"} {
		expectRefusal(t, withCell("scopes", cell), "scopes: ")
	}
}

func TestKeysWithAScheme(t *testing.T) {
	for _, cell := range []string{"Bearer " + secret, "bearer  " + secret, "Token " + secret, "Api-Key " + secret} {
		text := "customer,key\nacme," + cell
		if r := readOne(t, text); r.Hash != customer.HashOf(secret) || *r.Twin != customer.HashOf(cell) {
			t.Errorf("%s keeps its scheme", cell)
		}
		table, err := Read("keys.csv", []byte(text), Options{KeepScheme: true})
		if err != nil || table.Rows[0].Hash != customer.HashOf(cell) || len(table.Warnings) != 1 {
			t.Errorf("%s with KeepScheme: %+v, %v", cell, table, err)
		}
	}
	expectRefusal(t, "customer,key\nacme,Bearer NULL", "placeholder")
	expectRefusal(t, "customer,key\nacme,Bearer ", "a scheme without a key")
}

func TestOtherKindsOfFilesAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		sample(t, "psql-aligned.txt"):                  "formatted for display",
		sample(t, "mysql-table.txt"):                   "formatted for display",
		"| customer | key |\n|---|---|\n":              "formatted for display",
		"_format_version: \"3.0\"\nconsumers:\n":       "decK",
		"# keys\n---\n- customer: acme\n":              "this is YAML",
		"---\nkeys: []\n":                              "this is YAML",
		`{"data":[{"key":"` + secret + `"}]}`:          "this is JSON",
		"[\n  {\n":                                     "this is JSON",
		"--\n-- PostgreSQL database dump\n":            "this is SQL",
		"INSERT INTO k VALUES ('a','" + secret + "');": "this is SQL",
		"<?xml version=\"1.0\"?>":                      "this is XML",
		"ada:$2y$05$abc":                               "htpasswd",
		"PK\x03\x04\x14\x00":                           "workbook",
		"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\x00":         "Excel workbook",
		"\x1f\x8b\x08\x00":                             "gzip",
		"SQLite format 3\x00":                          "SQLite",
	} {
		expectRefusal(t, text, want)
	}
}

func TestNameIsTheCustomerOnlyWithTheHeadingsOfAWS(t *testing.T) {
	const labelled = "id,organization_id,name,key\n1,17,production," + secret
	for _, text := range []string{
		labelled,
		"name,key\nproduction," + secret,
		"name,key,description,enabled\nproduction," + secret + ",,t",
		"team_id,name,key,usage_plan_ids\n17,production," + secret + ",",
	} {
		expectRefusal(t, text, "add --column HEADING=customer")
	}
	if r := readOne(t, labelled, "organization_id=customer"); r.Customer != "17" || r.Name != "production" {
		t.Errorf("with --column: %+v", r)
	}
	if r := readOne(t, "customer,name,key\nacme,production,"+secret); r.Customer != "acme" || r.Name != "production" {
		t.Errorf("with a customer: %+v", r)
	}
}

func TestEmptyEnabledIsTrueOnlyForAWS(t *testing.T) {
	for _, cell := range []string{"", "NULL", `\N`} {
		expectRefusal(t, "name,key,enabled\nacme,"+secret+","+cell, "enabled: the cell is empty", "name=customer")
	}
	expectRefusal(t, "name,key,enabled,usagePlanIds,status\nacme,"+secret+",,,", "status: the cell is empty")
	if readOne(t, "customer,name,key,enabled,usagePlanIds\nacme,production,"+secret+",,").Disabled {
		t.Error("the key is disabled")
	}
}

func TestTTL(t *testing.T) {
	for cell, want := range map[string]time.Time{
		"3600":                   options.Now.Add(time.Hour),
		"3600.0":                 options.Now.Add(time.Hour),
		"0":                      {},
		"1803875400":             time.Unix(1803875400, 0),
		"2027-03-01 04:30:00+00": time.Unix(1803875400, 0),
	} {
		table, err := Read("keys.csv", []byte(withCell("TTL", cell)), options)
		if err != nil || !table.Rows[0].Expires.Equal(want) || (table.Warnings != nil) != strings.HasPrefix(cell, "3600") {
			t.Errorf("%s: %+v, %v", cell, table, err)
		}
	}
}

// convertAsAdvised runs the jq program that the refusal of a JSON file suggests, and reads its output.
func convertAsAdvised(t *testing.T, text string) []Row {
	t.Helper()
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("jq is not installed")
	}
	_, err := read(text)
	if err == nil {
		t.Fatal("the file is accepted")
	}
	_, program, _ := strings.Cut(err.Error(), "jq -r '")
	jq := exec.CommandContext(t.Context(), "jq", "-r", "def now: 1800000000.5; "+strings.TrimSuffix(program, "'"))
	jq.Stdin = strings.NewReader(text)
	out, err := jq.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	rows, err := read(string(out))
	if err != nil || len(rows) != 2 {
		t.Fatalf("%s: %d rows, %v", out, len(rows), err)
	}
	return rows
}

func TestAdvisedConversionsKeepRestrictions(t *testing.T) {
	for _, text := range []string{
		`{"_format_version": "3.0", "consumers": [{"username": "acme", "keyauth_credentials": [{"key": "first"}]},
			{"username": "keyless"}, {"custom_id": "bolt", "keyauth_credentials": [{"key": "second", "ttl": 3600}]}]}`,
		`[{"customer": "acme", "key": "first"}, {"customer": "bolt", "key": "second", "expires": 1800003600, "scopes": ["read"]}]`,
	} {
		rows := convertAsAdvised(t, text)
		if !rows[0].Expires.IsZero() || rows[1].Customer != "bolt" || rows[1].Expires.Unix() != 1800003600 {
			t.Errorf("%s: %+v", text, rows)
		}
	}
}
