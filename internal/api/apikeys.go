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
		Summary:      "List API keys, by id",
	})

	GetAPIKey = endpoint[APIKeyPath, APIKey](Spec{
		Pattern:      "GET /api/v1/api-keys/{key}",
		Role:         Viewer,
		ForRegistrar: true,
		Summary:      "Show the API key with that id",
	})

	CreateAPIKey = endpoint[APIKeyCreation, IssuedKey](Spec{
		Pattern:      "POST /api/v1/api-keys",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Create an API key, and show it once",
		Audit:        "create api-key",
		Statuses:     []int{http.StatusCreated},
		Headers:      revisionHeaders,
	})

	RevokeAPIKey = endpoint[APIKeyRevocation, APIKey](Spec{
		Pattern:      "POST /api/v1/api-keys/{key}/revoke",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Revoke the API key with that id",
		Audit:        "revoke api-key",
		Headers:      revisionHeaders,
	})

	RotateAPIKey = endpoint[APIKeyRotation, IssuedKey](Spec{
		Pattern:      "POST /api/v1/api-keys/{key}/rotate",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Replace the API key with that id; it works on for an overlap",
		Audit:        "rotate api-key",
		Statuses:     []int{http.StatusCreated},
		Headers:      revisionHeaders,
	})

	ImportAPIKeys = endpoint[APIKeyImport, ImportedKeys](Spec{
		Pattern:      "POST /api/v1/api-keys/import",
		Role:         Admin,
		ForRegistrar: true,
		Summary:      "Import keys or their SHA-256 hashes from CSV, and create their customers",
		Audit:        "import api-keys",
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
	Customer string `query:"customer" doc:"Only the keys of this customer."`
	Search   string `query:"search" doc:"A part of the key's id, its name or its customer's, in any letter case."`
	State    string `query:"state" default:"all" enum:"all,active,expired,revoked"`
	Paging
}

// APIKeyPath names a key by its id. Logs leave out a parameter called key, because a caller may send the key itself by mistake.
type APIKeyPath struct {
	ID string `path:"key"`
}

// APIKeyCreation asks for a key.
type APIKeyCreation struct {
	Body NewAPIKey `body:"json"`
}

// NewAPIKey describes a key to create.
type NewAPIKey struct {
	Customer string   `json:"customer"`
	Name     string   `json:"name,omitempty"`
	Scopes   []string `json:"scopes,omitempty"`
	Expires  string   `json:"expires,omitempty"` // a date or time in usage.timezone, or a duration such as 90d
}

// APIKeyRevocation asks to revoke a key.
type APIKeyRevocation struct {
	APIKeyPath
	Body *Revocation `body:"json"`
}

// Revocation restricts a revocation.
type Revocation struct {
	Customer NonEmpty `json:"customer,omitempty"` // Another customer's key gets 404.
}

// validate refuses an owner in the query, where it would protect nothing.
func (*APIKeyPath) validate(c *Call) error {
	if c.Write != nil && c.r.URL.Query().Has("customer") {
		return BadRequest(`Name the key's owner in the body: {"customer": "NAME"}.`)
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
	Overlap string `json:"overlap,omitempty"` // of the old key; default: 24h; 0 revokes it
	Expires string `json:"expires,omitempty"` // of the new key, or never; default: when the old one would have ended

	Customer NonEmpty `json:"customer,omitempty"` // Another customer's key gets 404.
}

// APIKeyImport is a table of keys.
type APIKeyImport struct {
	Plan   string `query:"plan" doc:"The plan of new customers whose rows name none."`
	DryRun bool   `query:"dry_run" doc:"Checks the table, and imports nothing."`
	Body   []byte `body:"text" doc:"CSV with the columns customer, key or sha256, and optionally plan, name, scopes, expires and disabled."`

	Columns       []string `query:"column" doc:"HEADING=ROLE or NUMBER=ROLE says what a column means, such as owner=customer or state=ignore; repeat it for more."`
	Update        bool     `query:"update" doc:"Applies the table's plans, scopes, names and earlier expiries, and revokes the keys that it disables."`
	Extend        bool     `query:"extend" doc:"Applies the table's later expiries, also to expired keys. Revoked and rotated keys stay as they are."`
	RevokeMissing bool     `query:"revoke_missing" doc:"Revokes the keys of all earlier imports that the table lacks."`
}

// APIKey describes a key.
type APIKey struct {
	ID         string    `json:"id"`
	Customer   string    `json:"customer"`
	Name       string    `json:"name,omitempty"`
	Scopes     []string  `json:"scopes,omitempty"`
	State      string    `json:"state"` // active, expired or revoked
	Created    time.Time `json:"created,omitzero"`
	Expires    time.Time `json:"expires,omitzero"`
	Revoked    time.Time `json:"revoked,omitzero"`
	LastUsed   time.Time `json:"last_used,omitzero"` // at any gateway
	ReplacedBy string    `json:"replaced_by,omitempty"`
	Source     string    `json:"source"` // api, import or file
	Warnings   []string  `json:"warnings,omitempty"`
}

// APIKeyPage is a part of the list of keys.
type APIKeyPage struct {
	Keys     []APIKey `json:"keys"`
	Next     string   `json:"next,omitempty"` // absent on the last page
	Warnings []string `json:"warnings,omitempty"`
}

// IssuedKey is a key that was just made.
type IssuedKey struct {
	Key string `json:"key"` // the secret, which no gateway keeps
	APIKey
	Replaces *APIKey `json:"replaces,omitempty"`
}

// ImportedKeys says what an import did, or would do.
type ImportedKeys struct {
	Keys      int      `json:"keys"`      // added
	Customers int      `json:"customers"` // created
	Known     int      `json:"known"`     // keys that were there already
	Warnings  []string `json:"warnings,omitempty"`

	Differing   int                  `json:"differing,omitempty"`   // differences between the table and what was stored
	Applied     int                  `json:"applied,omitempty"`     // those of them that the import applies
	Differences []KeyTableDifference `json:"differences,omitempty"` // the first 1,000
}

// KeyTableDifference is a value of a stored key or customer that an imported table contradicts.
type KeyTableDifference struct {
	Line     int    `json:"line,omitempty"`
	KeyID    string `json:"key_id,omitempty"`
	Customer string `json:"customer"`
	Field    string `json:"field"` // state, expires, scopes, name or plan
	Stored   string `json:"stored"`
	Table    string `json:"table"`
	Needs    string `json:"needs,omitempty"` // update, extend or revoke_missing; absent if no import applies it
	Applied  bool   `json:"applied"`
}

func (k *APIKey) warnings() *[]string { return &k.Warnings }

func (k *ImportedKeys) warnings() *[]string { return &k.Warnings }
