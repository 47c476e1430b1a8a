package route

// This file keeps rules that differ in a header or query parameter, such as a tenant's name, from being tried one by one.

// minIndexedValues is the number of distinct values from which a field gets an index. Fewer are as quick to try in turn.
const minIndexedValues = 16

// fieldName identifies a header or a query parameter.
type fieldName struct {
	name    string
	isQuery bool
}

// A fieldIndex holds rules that each require an exact value of one field. Its tables have no indexes of their own.
type fieldIndex struct {
	fieldName
	byValue map[string]*Table
	all     *Table // all its rules, for a preflight that announces the header
}

// requiredValues yields the fields that r requires an exact value of, with those values.
func (r *rule) requiredValues(yield func(fieldName, string) bool) {
	for _, f := range r.headers {
		if f.exact && !yield(fieldName{name: f.name}, f.value) {
			return
		}
	}
	for _, f := range r.query {
		if f.exact && !yield(fieldName{name: f.name, isQuery: true}, f.value) {
			return
		}
	}
}

// fieldValues has the distinct values that rules require of each field.
type fieldValues map[fieldName]map[string]bool

func valuesOf(rules []rule) fieldValues {
	values := fieldValues{}
	for i := range rules {
		for name, value := range rules[i].requiredValues {
			if values[name] == nil {
				values[name] = map[string]bool{}
			}
			values[name][value] = true
		}
	}
	return values
}

// keyOf returns the field of r that has the most distinct values, and r's value of it. ok is false if none is worth an index.
func (v fieldValues) keyOf(r *rule) (key fieldName, value string, ok bool) {
	most := minIndexedValues - 1
	for name, required := range r.requiredValues {
		if n := len(v[name]); n > most {
			most = n
			key, value = name, required
		}
	}
	return key, value, most >= minIndexedValues
}

// add inserts rule n into t itself, or into the index of one of its fields.
func (t *Table) add(n int32, r *rule, values fieldValues) {
	key, value, ok := values.keyOf(r)
	if !ok {
		t.insert(n, r)
		return
	}
	index := t.indexOf(key)
	if index.byValue[value] == nil {
		index.byValue[value] = &Table{rules: t.rules}
	}
	index.byValue[value].insert(n, r)
	index.all.insert(n, r)
}

// indexOf returns a field's index, which it makes if there is none.
func (t *Table) indexOf(key fieldName) *fieldIndex {
	for _, index := range t.indexes {
		if index.fieldName == key {
			return index
		}
	}
	index := &fieldIndex{fieldName: key, byValue: map[string]*Table{}, all: &Table{rules: t.rules}}
	t.indexes = append(t.indexes, index)
	t.isGrouped = true
	return index
}

// candidates returns a table with the rules whose condition on the field h meets, or nil if there are none.
func (x *fieldIndex) candidates(h Head) *Table {
	read := Head.Header
	if x.isQuery {
		read = Head.Query
	} else if p, ok := h.(Preflight); ok && p.Announces(x.name) {
		return x.all
	}
	if value, ok := read(h, x.name); ok {
		return x.byValue[value]
	}
	return nil
}

// indexed looks for a better rule in an index.
func (s *search) indexed(index *fieldIndex) {
	if t := index.candidates(s.head); t != nil {
		if n := t.match(s.head, s.path); n >= 0 {
			s.best = min(s.best, int32(n))
		}
	}
}
