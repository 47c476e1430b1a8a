package config

// Plan is what a customer may use, and what that costs.
type Plan struct {
	Name string `yaml:"name" required:"true" doc:"unique; letters, digits, _ . -"`

	Fee    *Fee    `yaml:"fee" doc:"charged each month, and prorated by day"`
	Prices []Price `yaml:"prices" doc:"what usage costs under this plan; they come before the top-level prices"`
}
