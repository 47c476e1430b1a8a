package overlay

import (
	"strings"

	"weir/internal/config"
)

// kinds is the table of everything that the control store holds. Changes are applied to a configuration in this order.
// A new kind is one file, like switch.go, and one row here.
var kinds = []*kindSpec{
	&drainKind,
	&backpressureKind,
	&switchKind,
	&policyKind,
	{prefix: Silence, section: "silences"},
	{prefix: PlannedEvent, section: "planned-events"},
	{prefix: WrongAnomaly, section: "anomalies"},
	{prefix: Block, section: "blocks"},
	{prefix: Customer, section: "customers"},
	{prefix: APIKey, section: "api-keys"},
	{prefix: TopUp, section: "top-ups"},
}

// Kind is the part of a key before the first slash.
type Kind string

// These kinds are no part of the configuration. Their features read and write the values. The history lists their commits without
// a diff. Restore leaves them alone, and so does Revert without [UndoOptions].Annotations.
const (
	Silence      Kind = "silence"
	PlannedEvent Kind = "planned-event"
	WrongAnomaly Kind = "wrong-anomaly"
)

// kindSpec says how the entries of one kind behave. A part of the configuration needs prefix, section and apply. The rest is optional.
type kindSpec struct {
	prefix  Kind
	section string // begins the kind's paths in diffs, settings and the API

	// apply returns conf with the changed texts, which are given by name. It may assign to conf's fields and add to changed.
	apply func(l *Layer, conf *config.Config, changed texts) (*config.Config, error)
	// asWritten turns an item that was read and sent back into what its author would write. It returns any other text as it is.
	asWritten func(l *Layer, name string, text []byte) []byte
	// complete returns a text that is being put with the keys that the store must keep beside it, or nil if it has them all.
	complete func(l *Layer, name string, text []byte) []byte
	// encode turns a valid text into its stored form. Without it, the text is stored as it is.
	encode func(text []byte) ([]byte, error)
	// neverSealed is set if values cannot hold a secret.
	neverSealed bool

	// list returns the wanted items of conf, with Name, View, FromAPI and inherits set.
	list func(conf *config.Config, wanted func(name string) bool) []Resource
	// sectionView is set instead of list if the API shows all entries as one resource.
	sectionView func(conf *config.Config) any
	// path returns an entry's path below section in a diff. The default is its name.
	path func(name string) string
	// nameAt returns the name of the entry that could hold a setting of conf, or "". rest is the setting's path after section.
	nameAt func(conf *config.Config, rest string) string
	// settings returns the settings that config.Config.Settings does not list.
	settings func(l *Layer) []config.Setting

	// reserved reports whether the file has an item of that name which a stored entry cannot replace.
	reserved func(file *config.Config, name string) bool
	// checkDraft may reject a draft before it is applied.
	checkDraft func(d *Draft) error
	// checkPlan may reject the planned configuration, or add warnings to p.
	checkPlan func(d *Draft, p *Plan) error
	// equivalent reports whether an entry is only spelled differently in b, so that nothing needs to be committed.
	equivalent func(a, b *config.Config, name string) bool
}

// spec returns k's row of the table, or an empty row.
func (k Kind) spec() *kindSpec {
	for _, spec := range kinds {
		if spec.prefix == k {
			return spec
		}
	}
	return &kindSpec{prefix: k}
}

// configures reports whether k's entries are a part of the configuration.
func (k Kind) configures() bool { return k.spec().apply != nil }

// isSection reports whether the API shows all of k's entries as one resource.
func (k Kind) isSection() bool { return k.spec().sectionView != nil }

// reservedBy reports whether the file forbids a stored entry of that name.
func (k Kind) reservedBy(file *config.Config, name string) bool {
	reserved := k.spec().reserved
	return reserved != nil && reserved(file, name)
}

// url returns the path of k's collection in the admin API.
func (k Kind) url() string { return "/api/v1/" + k.spec().section }

func (k Kind) key(name string) string { return string(k) + "/" + name }

func split(key string) (Kind, string) {
	kind, name, _ := strings.Cut(key, "/")
	return Kind(kind), name
}

// known reports whether a key is a part of the configuration.
func known(key string) bool {
	kind, name := split(key)
	return kind.configures() && name != ""
}
