package customer

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var noon = time.Date(2026, 12, 15, 12, 0, 0, 0, time.UTC)

// TestDirectoryAgainstMaps compares the directory with four plain maps, through changes of both sources.
func TestDirectoryAgainstMaps(t *testing.T) {
	names, secrets := []string{"a", "b", "c"}, []string{"k1", "k2", "k3", "k4"}
	rapid.Check(t, func(t *rapid.T) {
		var d Directory
		stored, listed := map[string]*Customer{}, map[string]*Customer{}
		storedKeys, listedKeys := map[string]KeySpec{}, map[string]KeySpec{}
		name := func() string { return rapid.SampledFrom(names).Draw(t, "name") }
		secret := func() string { return rapid.SampledFrom(secrets).Draw(t, "secret") }
		flip := func() bool { return rapid.Bool().Draw(t, "flip") }
		plan := func() string { return rapid.SampledFrom([]string{"free", "gold"}).Draw(t, "plan") }
		for range 30 {
			switch n, s := name(), secret(); rapid.IntRange(0, 4).Draw(t, "operation") {
			case 0:
				stored[n] = &Customer{Name: n, Plan: plan(), Deleted: rapid.IntRange(0, 3).Draw(t, "one in four") == 0}
				d.PutCustomer(stored[n])
			case 1:
				delete(stored, n)
				d.RemoveCustomer(n)
			case 2:
				spec := KeySpec{Hash: HashOf(s), Customer: n, Revoked: rapid.IntRange(0, 3).Draw(t, "one in four") == 0}
				if flip() {
					spec.Expires = noon.Add(time.Duration(rapid.IntRange(0, 1).Draw(t, "expires")))
				}
				storedKeys[s] = spec
				d.PutKey(spec)
			case 3:
				delete(storedKeys, s)
				d.RemoveKey(HashOf(s).ID())
			case 4:
				listed, listedKeys = map[string]*Customer{}, map[string]KeySpec{}
				if flip() {
					listed[n] = &Customer{Name: n, Plan: plan()}
					listedKeys[s] = KeySpec{Hash: HashOf(s), Customer: n}
				}
				d.SetFile(slices.Collect(maps.Values(listed)), slices.Collect(maps.Values(listedKeys)))
			}

			customers, keys := maps.Clone(stored), maps.Clone(listedKeys)
			maps.Copy(customers, listed)
			maps.Copy(keys, storedKeys)
			plans := map[string]int{}
			for _, c := range customers {
				if !c.Deleted {
					plans[c.Plan]++
				}
			}
			if billable := slices.Collect(d.Billable()); !maps.Equal(plans, d.Plans()) || len(billable) != len(customers) {
				t.Fatalf("plans %v and %d billable, want %v and %d", d.Plans(), len(billable), plans, len(customers))
			}
			for _, s := range secrets {
				spec := keys[s]
				owner, want := customers[spec.Customer], Valid
				switch {
				case owner == nil:
					want = Unknown
				case spec.Revoked || owner.Deleted:
					want = Revoked
				case spec.Expires.Equal(noon):
					want = Expired
				}
				if key, got := d.Verify(s, noon); got != want || key.Customer != owner {
					t.Fatalf("%s: result %d for %v, want %d for %v", s, got, key.Customer, want, owner)
				}
				if owner != nil && !slices.Contains(d.KeysOf(owner.Name), HashOf(s).ID()) {
					t.Fatalf("%s is not among the keys of %s", s, owner.Name)
				}
			}
		}
	})
}

func directoryWith(secrets ...string) *Directory {
	d := new(Directory)
	d.PutCustomer(&Customer{Name: "acme"})
	for _, secret := range secrets {
		d.PutKey(KeySpec{Hash: HashOf(secret), Customer: "acme"})
	}
	return d
}

func TestVerifyAllocatesNothing(t *testing.T) {
	secrets := []string{NewSecret(), strings.Repeat("k", 512)}
	d := directoryWith(secrets...)
	for _, secret := range append(secrets, "unknown") {
		if n := testing.AllocsPerRun(100, func() { d.Verify(secret, noon) }); n != 0 && !raceEnabled {
			t.Errorf("%v allocations for a key of %d bytes", n, len(secret))
		}
	}
}

func TestLastUse(t *testing.T) {
	here, there := directoryWith("k1", "k2"), directoryWith("k1", "k2")
	k1, k2 := HashOf("k1").ID(), HashOf("k2").ID()
	here.Peek("k1", noon.Add(time.Hour))
	here.Verify("k1", noon)
	there.Verify("k1", noon.Add(-time.Minute))
	there.Verify("k2", noon.Add(time.Minute))
	here.PutKey(KeySpec{Hash: HashOf("k1"), Customer: "acme", Revoked: true})
	here.Verify("k1", noon.Add(time.Hour))
	here.MergeUses(there.MergeUses(here.UsesSince(time.Time{})))
	for _, d := range []*Directory{here, there} {
		if !d.LastUse(k1).Equal(noon) || !d.LastUse(k2).Equal(noon.Add(time.Minute)) {
			t.Errorf("the last uses are %v and %v", d.LastUse(k1), d.LastUse(k2))
		}
	}
	if uses := here.UsesSince(noon.Add(time.Second)); len(uses) != UseSize {
		t.Errorf("%d bytes of uses after noon, want one use", len(uses))
	}
}

func TestChecksumFindsEveryTypo(t *testing.T) {
	secret := NewSecret()
	if !Generated(secret) || secret == NewSecret() {
		t.Fatalf("%s is no fresh key", secret)
	}
	for i := range secret {
		if typo := secret[:i] + string(secret[i]^1) + secret[i+1:]; Generated(typo) {
			t.Errorf("%s passes for %s", typo, secret)
		}
	}
}

func TestCheckName(t *testing.T) {
	for _, name := range []string{"acme", "o'neil+x@example.com", "auth0|123", "spiffe://org/ns/a", "Müller & Söhne", "-Xk3_a", "7"} {
		if err := CheckName(name); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{
		"O’Neill Freight", "Acme – Europe", "Yahoo!", "E*TRADE", "100% Pure", "Acme® [EU]; Inc.", "@Home", ".NET Shop", "#1 Taxi",
		`ООО "Ромашка"`, "«Газпром» №1", "（株）山田・東京\u3000本社", "㈱山田", "داده\u200cپردازان", "भारत टेक।", "¡Hola!", "Café ☕",
	} {
		if err := CheckName(name); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{" a", "a\u00a0", "a\u200d", "a\u200bb", "a\u2028b", "M\ufffdller", "${A}", "＝1", "***"} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	for _, name := range []string{"", "..", "=1+1", "a\nb", "a ", "a\u202eb", "\xff", "a<b", "weir:overflow", strings.Repeat("a", MaxName+1)} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}

func BenchmarkVerify(b *testing.B) {
	secrets := make([]string, 100_000)
	for i := range secrets {
		secrets[i] = NewSecret()
	}
	d := directoryWith(secrets...)
	for _, inUse := range []int{1, len(secrets)} {
		b.Run(fmt.Sprint(inUse, " in use"), func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if _, result := d.Verify(secrets[i%inUse], noon); result != Valid {
					b.Fatal(result)
				}
			}
		})
	}
}
