package form

import (
	"errors"
	"mime"
	stdmultipart "mime/multipart"
	"net/url"
	"strings"
	"testing"
)

const (
	multipartType = "multipart/form-data; boundary=B"
	emailPart     = `Content-Disposition: form-data; name="user[email]"`
)

// parts returns a multipart body. Each text has a part's headers, a vertical bar and its content.
func parts(texts ...string) string {
	var b strings.Builder
	for _, text := range texts {
		b.WriteString("--B\r\n" + strings.Replace(text, "|", "\r\n\r\n", 1) + "\r\n")
	}
	return b.String() + "--B--\r\n"
}

func read(contentType, body, name string) (string, error) {
	kind, err := ParseType(contentType)
	if err != nil {
		return "", err
	}
	f, err := Parse(kind, body)
	if err != nil {
		return "", err
	}
	return f.Field(name)
}

type example struct {
	contentType, body string
	value             string
	err               error
}

var examples = []example{
	{urlEncoded, "csrf=a%2Bb&user%5Bemail%5D=j%C3%B6rg%40a.org&tag=1&tag=2&pw=100%;x", "jörg@a.org", nil},
	{"", "%75ser[email]=a+b", "a b", nil},
	{urlEncoded + ";", "user[email]=a&user[email]=%61", "a", nil},
	{urlEncoded, "user_email=a&email=b&user[emails]=c&user[name]=d", "", nil},
	{urlEncoded + "; charset=ISO-8859-1", "user[email]=a&pw=%E9", "a", nil},
	{urlEncoded + "; charset=ISO-8859-1", "user[email]=%C3%A9", "", errNotUTF8},
	{urlEncoded, "_charset_=windows-1252&user[email]=%C3%A9", "", errNotUTF8},
	{urlEncoded, "_charset_=ibm037&user[email]=a", "", errCharset},
	{urlEncoded, "user[email]=%E9", "", errNotUTF8},
	{urlEncoded, "user[email]=é&pw=\xff", "", errNotUTF8},
	{urlEncoded, "user[email]=a&user%5bemail%5d=b", "", errRepeated},
	{urlEncoded, "user[email]&user[email]=b", "", errRepeated},
	{urlEncoded, "a=1;user[email]=b", "", errSemicolon},
	{urlEncoded, "user[email]=a;1", "", errSemicolon},
	{urlEncoded, "user[email]=a%", "", errMalformed},
	{urlEncoded, "user[email]=%u0061", "", errMalformed},
	{urlEncoded, "user[email]=a%001", "", errMalformed},
	{urlEncoded, "user[email]=a%5D=b", "", errMalformed},
	{urlEncoded, "%u0075ser[email]=a", "", errAlias},
	{urlEncoded, "user[email]=" + strings.Repeat("a", MaxValue+1), "", errTooLong},
	{urlEncoded + "; charset=utf-8; charset=utf-7", "", "", errCharset},
	{urlEncoded + ", application/json", "", "", errType},
	{urlEncoded + " json", "", "", errType},
	{urlEncoded + "; charset*=utf-8''utf-7", "", "", errType},

	{multipartType, parts(emailPart + "|jörg"), "jörg", nil},
	{multipartType, parts(), "", nil},
	{`Multipart/Form-Data;boundary="B";charset=UTF-8`, "\r\n" + parts(emailPart+"|a", emailPart+"|a"), "a", nil},
	{multipartType, parts("Content-Type: text/plain; charset=utf-8\r\nContent-Length: 1\r\ncontent-disposition:form-data;name=user[email]|a"), "a", nil},
	{multipartType, parts(`Content-Disposition: form-data; name="f:1"; filename="C:\a;b.png"; filename*=utf-8''b.png|`+"\xff\r\n", emailPart+"|a"), "a", nil},
	{multipartType, parts(emailPart+"|a", emailPart+"|b"), "", errRepeated},
	{multipartType, parts(emailPart + `; filename=""|a`), "", errFile},
	{multipartType, parts(emailPart + "\r\nContent-Transfer-Encoding: base64|YQ=="), "", errEncoded},
	{multipartType, parts(emailPart + "\r\nContent-Type: text/plain; charset=utf-7|+AGE-"), "", errEncoded},
	{multipartType, parts(emailPart + "\r\nContent-Length: 1|a1"), "", errEncoded},
	{multipartType, parts(`Content-Disposition: form-data; name="user%5Bemail%5D"|a`), "", errAlias},
	{multipartType, parts(`Content-Disposition: form-data; name="x"; name*=utf-8''user%5Bemail%5D|a`), "", errDisposition},
	{multipartType, parts(`Content-Disposition: form-data; name="x"; name="user[email]"|a`), "", errDisposition},
	{multipartType, parts(`Content-Disposition: form-data; name="x; name=user[email]"|a`), "", errDisposition},
	{multipartType, parts(`Content-Disposition: form-data; name="user\[email]"|a`), "", errDisposition},
	{multipartType, parts(`Content-Disposition: form-data; name='user[email]'|a`), "", errDisposition},
	{multipartType, parts(`Content-Disposition: form-data; name="=?utf-8?q?user[email]?="|a`), "", errDisposition},
	{multipartType, parts(`Content-Disposition: attachment; name="user[email]"|a`), "", errDisposition},
	{multipartType, parts("Content-ID: user[email]|a"), "", errDisposition},
	{multipartType, parts("Content-Disposition: form-data; name=x\r\n" + emailPart + "|a"), "", errDisposition},
	{multipartType, parts("Content-Disposition: form-data; name=x\r\nX-" + emailPart + "|a"), "", errPartHead},
	{multipartType, parts("Content-Disposition: form-data;\r\n name=\"user[email]\"|a"), "", errDisposition},
	{multipartType, parts("X: 1\n" + emailPart + "|a"), "", errPartHead},
	{multipartType, parts("Content-Disposition: form-data; name=x|1--B\r\n" + emailPart + "\r\n\r\na"), "", errDelimiter},
	{multipartType, emailPart + "\r\n\r\na\r\n" + parts(), "", errDelimiter},
	{multipartType, parts() + emailPart + "\r\n\r\na", "", errDelimiter},
	{multipartType, "--B\r\n" + emailPart + "\r\n\r\na", "", errDelimiter},
	{multipartType, strings.ReplaceAll(parts(emailPart+"|a"), "\r", ""), "", errDelimiter},
	{multipartType + "; boundary=C", "", "", errBoundary},
	{`multipart/form-data; boundary="Cboundary=B"`, "", "", errBoundary},
	{"multipart/form-data", "", "", errBoundary},
	{"multipart/mixed; boundary=B", "", "", errType},
}

func TestField(t *testing.T) {
	for _, x := range examples {
		if value, err := read(x.contentType, x.body, "user[email]"); value != x.value || !errors.Is(err, x.err) {
			t.Errorf("%s, %.200q: got %q, %v; want %q, %v", x.contentType, x.body, value, err, x.value, x.err)
		}
	}
}

func TestPartsOfRealClients(t *testing.T) {
	const (
		disposition = "Content-Disposition: form-data; "
		field       = disposition + `name="email"`
		file        = disposition + `name="f"; filename=`
	)
	f := func(want error, before string, ends ...string) {
		t.Helper()
		for _, end := range ends {
			if value, err := read(multipartType, parts(before+end, field+"|ann"), "email"); !errors.Is(err, want) || (err == nil && value != "ann") {
				t.Errorf("%s: got %q, %v; want %v", before+end, value, err, want)
			}
		}
	}
	f(nil, file, `l'avion.png|`, `"27\" screen.png"|`, `"27" screen.png"|`, `"a\"|`, `my name.png|`, `"name=a.png"|`, `a; size=1|`)
	f(errDisposition, file, `"a\"; name=email; b="|`, `a'; name=email|`, `"a\""; NAME*0=email|`)
	f(nil, field+"\r\nContent-Type: ", "application/octet-stream|ann", "multipart/form-data; charset=utf-8|ann", "application/json|ann",
		"text/plain; charset=utf-8; format=flowed|ann", "|ann")
	f(errEncoded, field+"\r\nContent-Type: ", `application/json|"ann"`, "multipart/mixed; boundary=C|ann", "a/b; charset*=utf-8''utf-7|ann",
		"text/plain, charset=utf-7|ann")
	f(errAlias, disposition, "name=email,x|bob", "name=email/x|bob", "name=email:x|bob", "name=email(|bob",
		"name=,\r\nContent-ID: email|bob", "name=\"\"\r\nContent-Type: email|bob", "filename*=a:b; name=x\r\nContent-ID: email|bob")
	f(nil, disposition, `name="email,x"|bob`, "name=a:b|bob", "name=[0].id|bob")
}

func TestJSONType(t *testing.T) {
	latin, isJSON := ParseJSONType("application/json; charset=ISO-8859-1")
	if !isJSON || !latin.Fits(`{"a": "\u00e9"}`) || latin.Fits(`{"a": "é"}`) {
		t.Errorf("Latin-1 gives %+v, %t", latin, isJSON)
	}
	if _, isJSON := ParseJSONType("application/json; charset=latin1; charset=utf-7"); isJSON {
		t.Error("UTF-7 is accepted")
	}
}

func TestResembles(t *testing.T) {
	f := func(wanted string, want bool, names ...string) {
		t.Helper()
		for _, sent := range names {
			if resembles(sent, wanted) != want {
				t.Errorf("%q resembles %q: want %v", sent, wanted, want)
			}
		}
	}
	f("email", true, "email", "EMAIL", "?email", " email", "email\u00a0", "email[]", "email[0]", "[email]", "email]", "email\x00x")
	f("email", false, "", "emai", "email2", "_email", "email_confirmation", "email.x", "user[email]")
	f("user[email]", true, "user.email", "[user][email]", "user[email", "user[[email]]", "user[email][]", "user[email]x", "[user]x[email]")
	f("user[email]", false, "user", "user_email", "user[emails]", "user[old][email]", "useremail")
	f("user_name", true, "user.name", "user name", "user[name")
	f("Input.Email", true, "input_email", "Input[Email]")
}

func TestFits(t *testing.T) {
	for text, want := range map[string]bool{
		"a=1": true, "%5Ba=1": true, "_token=1": true,
		`{"a":1}`: false, "[{}]": false, " {}": false, "\uFEFF{}": false, "\x00{\x00}": false, "/**/{}": false, "?a=1": false,
	} {
		if (Type{}).Fits(text) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}

// FuzzField checks that the standard library finds no other value than Field does.
func FuzzField(f *testing.F) {
	for _, x := range examples {
		f.Add(x.contentType, x.body)
	}
	f.Fuzz(func(t *testing.T, contentType, body string) {
		const name = "user[email]"
		ours, err := read(contentType, body, name)
		if err != nil {
			return
		}
		values, _ := url.ParseQuery(body) // It returns the pairs that it could read.
		if mediaType, params, _ := mime.ParseMediaType(contentType); hasPrefixFold(trimBlanks(contentType), "multipart/") {
			parsed, err := stdmultipart.NewReader(strings.NewReader(body), params["boundary"]).ReadForm(int64(len(body)) + 1)
			if err != nil || mediaType != multipart {
				return
			}
			values = parsed.Value
		}
		for _, theirs := range values[name] {
			if theirs != ours {
				t.Errorf("got %q, but the standard library finds %q", ours, theirs)
			}
		}
	})
}
