package form

import "strings"

// JSONType is what a Content-Type says about a body that is read as JSON.
type JSONType struct {
	MayBeForm bool // whether a server may read the body as a URL-encoded form instead
	OnlyASCII bool // whether the charset agrees with UTF-8 only on ASCII
}

// ParseJSONType reports false if a Content-Type tells a server to read the body as something other than plain JSON.
func ParseJSONType(contentType string) (t JSONType, isJSON bool) {
	if contentType == "application/json" {
		return t, true
	}
	mediaType, parameters := cutMediaType(strings.ToLower(contentType))
	var declared Type
	for parameter := range strings.SplitSeq(parameters, ";") {
		name, value, _ := strings.Cut(parameter, "=")
		if strings.Contains(name, "charset") && declared.setCharset(strings.Trim(value, "\" \t")) != nil {
			return t, false
		}
	}
	isFramed := strings.HasPrefix(mediaType, "application/grpc") || strings.HasPrefix(mediaType, "multipart/")
	if isFramed || strings.Contains(contentType, ",") {
		return t, false
	}
	t.OnlyASCII = declared.onlyASCII
	t.MayBeForm = mediaType == "" || mediaType == urlEncoded // That is curl's default, and Rack assumes it if there is no type.
	return t, t.MayBeForm || mediaType == "text/plain" || strings.Contains(mediaType, "json")
}

// Fits reports whether a body reads the same in the declared charset and in UTF-8.
func (t JSONType) Fits(text string) bool { return !t.OnlyASCII || isASCII(text) }
