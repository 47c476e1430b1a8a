package api

import (
	"encoding/json"
	"errors"
)

// NonEmpty is an optional text that turns on a safeguard. A request may leave it out. But "" and null are refused, because they
// usually come from a variable that the caller forgot to set.
type NonEmpty string

// UnmarshalJSON implements json.Unmarshaler.
func (n *NonEmpty) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, (*string)(n)); err != nil {
		return err
	}
	if *n == "" {
		return errors.New("the `id` and `customer` fields must not be empty or null")
	}
	return nil
}
