package config

// Customer is a customer that the file defines.
type Customer struct {
	Name string        `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`
	Plan string        `yaml:"plan" doc:"one of plans"`
	Keys []CustomerKey `yaml:"keys" doc:"its API keys"`
}

// CustomerKey is an API key that the file defines.
type CustomerKey struct {
	SHA256 string `yaml:"sha256" required:"true" doc:"the key's SHA-256 hash, in hexadecimal"`
}
