package api

import (
	"net/http"
	"time"
)

// MaxKeyTable bounds an import, in bytes.
const MaxKeyTable = 64 << 20

// The endpoints of customers' API keys. Only the response that creates a key holds it.
var (
	ListAPIKeys = endpoint[APIKeysQuery, APIKeyPage](Spec{
		Pattern:      "GET /api/v1/api-keys",
		Role:         Viewer,
		ForRegistrar: true,
		Summary:      "List API keys, sorted by ID",
	})

	GetAPIKey = endpoint[APIKeyPath, APIKey](Spec{
		Pattern:      "GET /api/v1/api-keys/{key}",
		Role:         Viewer,
		ForRegistrar: true,
		Summary:      "Show an API key",
	})

	CreateAPIKey = endpoint[APIKeyCreation, IssuedKey](Spec{
		Pattern:      "POST /api/v1/api-keys",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Create an API key; the secret is returned only once",
		Audit:        "create api-key",
		Stores:       true,
		Statuses:     []int{http.StatusCreated},
		Headers:      revisionHeaders,
	})

	RevokeAPIKey = endpoint[APIKeyRevocation, APIKey](Spec{
		Pattern:      "POST /api/v1/api-keys/{key}/revoke",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Revoke an API key",
		Audit:        "revoke api-key",
		Stores:       true,
		Headers:      revisionHeaders,
	})

	RotateAPIKey = endpoint[APIKeyRotation, IssuedKey](Spec{
		Pattern:      "POST /api/v1/api-keys/{key}/rotate",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Rotate an API key; the old key stays valid during an overlap period",
		Audit:        "rotate api-key",
		Stores:       true,
		Statuses:     []int{http.StatusCreated},
		Headers:      revisionHeaders,
	})

	ImportAPIKeys = endpoint[APIKeyImport, ImportedKeys](Spec{
		Pattern:      "POST /api/v1/api-keys/import",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Import API keys or their SHA-256 hashes from CSV, and create their customers",
		Audit:        "import api-keys",
		Stores:       true,
		Headers:      revisionHeaders,
		MaxBody:      MaxKeyTable,
		Media:        []string{"text/csv", anyMedia},
		AtOnce:       2,
		Slow:         true,
	})
)

// The states of an API key.
const (
	KeyActive  = "active"
	KeyExpired = "expired"
	KeyRevoked = "revoked"
)

// APIKeysQuery selects keys.
type APIKeysQuery struct {
	Customer string `query:"customer" doc:"Return only this customer's API keys."`
	Search   string `query:"search" doc:"Return only API keys whose ID, name or customer name contains this text, ignoring case."`
	State    string `query:"state" default:"all" enum:"all,active,expired,revoked" doc:"Return only API keys in this state."`
	Paging
}

// APIKeyPath names a key by its id. Logs leave out a parameter called key, because a caller may send the key itself by mistake.
type APIKeyPath struct {
	ID string `path:"key" doc:"The API key's ID, not the secret key itself."`
}

// validate refuses an empty customer, which would list every customer's keys.
func (q *APIKeysQuery) validate(c *Call) error {
	if q.Customer == "" && c.r.URL.Query().Has("customer") {
		return BadRequest("The customer parameter is empty. Set a name, or omit the parameter to list the keys of all customers.")
	}
	return nil
}

// APIKeyCreation asks for a key.
type APIKeyCreation struct {
	Body NewAPIKey `body:"json"`
}

// NewAPIKey describes a key to create.
type NewAPIKey struct {
	Customer string   `json:"customer" doc:"The customer that owns the API key."`
	Name     string   `json:"name,omitempty" doc:"A descriptive name for the API key."`
	Scopes   []string `json:"scopes,omitempty" doc:"The scopes granted to the API key."`
	Expires  string   `json:"expires,omitempty" doc:"When the API key expires: a date or time in usage.timezone, or a duration such as 90d. Defaults to no expiry."`
}

// APIKeyRevocation asks to revoke a key.
type APIKeyRevocation struct {
	APIKeyPath
	Body *Revocation `body:"json"`
}

// Revocation restricts a revocation.
type Revocation struct {
	Customer NonEmpty `json:"customer,omitempty" doc:"The expected owner of the API key. If the key belongs to another customer, the request fails with 404."`
}

// validate refuses an owner in the query, where it would protect nothing.
func (*APIKeyPath) validate(c *Call) error {
	if c.Write != nil && c.r.URL.Query().Has("customer") {
		return BadRequest(`Specify the API key's owner in the request body instead of the query string: {"customer": "NAME"}.`)
	}
	return nil
}

// APIKeyRotation asks to replace a key.
type APIKeyRotation struct {
	APIKeyPath
	Body *Rotation `body:"json"`
}

// Rotation says how long two keys work. Each is a date or time in usage.timezone, or a duration.
type Rotation struct {
	Overlap string `json:"overlap,omitempty" doc:"How long the old key stays valid: a duration, or a date or time in usage.timezone. Defaults to 24h. 0 revokes it immediately."`
	Expires string `json:"expires,omitempty" doc:"When the new key expires: a date or time in usage.timezone, a duration, or never. Defaults to the old key's original expiry."`

	Customer NonEmpty `json:"customer,omitempty" doc:"The expected owner of the API key. If the key belongs to another customer, the request fails with 404."`
}

// APIKeyImport is a table of keys.
type APIKeyImport struct {
	Plan   string `query:"plan" doc:"The plan for new customers whose rows don't specify one."`
	DryRun bool   `query:"dry_run" doc:"Validate the CSV file without importing it."`
	Body   []byte `body:"file" doc:"A CSV file with a 'customer' column and a 'key' or 'sha256' column. Optional columns are plan, name, scopes, expires and disabled."`

	Columns       []string `query:"column" doc:"A column mapping in the form HEADING=ROLE or NUMBER=ROLE, such as owner=customer or state=ignore. Can be repeated."`
	Update        bool     `query:"update" doc:"Apply the plans, scopes, names and earlier expiry dates in the CSV file, and revoke keys that the file marks as disabled."`
	Extend        bool     `query:"extend" doc:"Apply later expiry dates from the CSV file, even to expired keys. Revoked and rotated keys are not changed."`
	RevokeMissing bool     `query:"revoke_missing" doc:"Revoke all previously imported keys that are not in the CSV file."`
}

// APIKey describes a key.
type APIKey struct {
	ID         string    `json:"id" doc:"The API key's ID, which is not secret."`
	Customer   string    `json:"customer" doc:"The customer that owns the API key."`
	Name       string    `json:"name,omitempty" doc:"A descriptive name for the API key."`
	Scopes     []string  `json:"scopes,omitempty" doc:"The scopes granted to the API key."`
	State      string    `json:"state" doc:"The API key's state: active, expired or revoked."`
	Created    time.Time `json:"created,omitzero" doc:"When the API key was created, if known."`
	Expires    time.Time `json:"expires,omitzero" doc:"When the API key expires. Omitted if it never expires."`
	Revoked    time.Time `json:"revoked,omitzero" doc:"When the API key was revoked, if it has been."`
	LastUsed   time.Time `json:"last_used,omitzero" doc:"When the API key was last used on any gateway. Omitted if no use has been recorded."`
	ReplacedBy string    `json:"replaced_by,omitempty" doc:"The ID of the replacement key, if this key was rotated."`
	Source     string    `json:"source" doc:"Where the API key comes from: api, import or file."`
	Warnings   []string  `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}

// APIKeyPage is a part of the list of keys.
type APIKeyPage struct {
	Keys     []APIKey `json:"keys" doc:"The API keys on this page, sorted by ID."`
	Next     string   `json:"next,omitempty" doc:"The cursor for the next page. Pass it in the 'after' parameter. Omitted on the last page."`
	Warnings []string `json:"warnings,omitempty" doc:"Warnings about the request or its result."`
}

// IssuedKey is a key that was just made.
type IssuedKey struct {
	Key string `json:"key" doc:"The secret API key. It is returned only once and can't be retrieved later."`
	APIKey
	Replaces *APIKey `json:"replaces,omitempty" doc:"The API key that this key replaces. Present only after a rotation."`
}

// ImportedKeys says what an import did, or would do.
type ImportedKeys struct {
	Keys      int      `json:"keys" doc:"The number of API keys added."`
	Customers int      `json:"customers" doc:"The number of customers created."`
	Known     int      `json:"known" doc:"The number of API keys that already existed."`
	Warnings  []string `json:"warnings,omitempty" doc:"Warnings about the request or its result."`

	Differing   int                  `json:"differing,omitempty" doc:"The number of differences between the CSV file and the stored data."`
	Applied     int                  `json:"applied,omitempty" doc:"The number of differences that the import applies."`
	Differences []KeyTableDifference `json:"differences,omitempty" doc:"The first 1,000 differences between the CSV file and the stored data."`
}

// KeyTableDifference is a value of a stored key or customer that an imported table contradicts.
type KeyTableDifference struct {
	Line     int    `json:"line,omitempty" doc:"The line number in the CSV file, if the difference has one."`
	KeyID    string `json:"key_id,omitempty" doc:"The ID of the affected API key, if any."`
	Customer string `json:"customer" doc:"The customer's name."`
	Field    string `json:"field" doc:"The field that differs: state, expires, scopes, name or plan."`
	Stored   string `json:"stored" doc:"The value that was stored before the import."`
	Table    string `json:"table" doc:"The value in the CSV file."`
	Needs    string `json:"needs,omitempty" doc:"The query parameter needed to apply this difference: update, extend or revoke_missing. Omitted if an import can't apply it."`
	Applied  bool   `json:"applied" doc:"Whether the import applies this difference."`
}

func (k *APIKey) warnings() *[]string { return &k.Warnings }

func (k *ImportedKeys) warnings() *[]string { return &k.Warnings }
