// Package pemfile reads certificates and private keys, and reports whatever it cannot use.
//
// encoding/pem silently skips a block that follows a byte order mark, is indented, or shares a line with its neighbour. This
// package reads those blocks, and DER files too. A certificate that is left out becomes a warning; a file with nothing usable
// is an error that names the cause. Messages name the file and never show key material.
//
// It does not decrypt keys, unpack PKCS #7 or PKCS #12, or verify chains.
package pemfile

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"regexp"
	"strings"
)

// File is the content of a file, with its name for messages.
type File struct {
	Name string
	Data []byte
}

// block is one certificate, key or container in a file.
type block struct {
	label     string // CERTIFICATE, EC PRIVATE KEY, ...
	line      int
	der       []byte
	encrypted bool
	problem   string // why der is missing; follows "the certificate" or "the key"
}

var (
	boundary = regexp.MustCompile(`-*(BEGIN|END) ((?:[A-Z0-9]+ )*(?:CERTIFICATE(?: REQUEST)?|KEY|PKCS7|PARAMETERS|CRL))-*`)
	header   = regexp.MustCompile(`(?m)^.*:.*$`)
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n", `\r`, " ", `\n`, " ") // escaped ones come from JSON and .env files
)

// blocks returns all blocks of the file in order, including damaged ones.
func (f File) blocks() []block {
	// PEM is ASCII. Dropping all other bytes reads every Unicode encoding, even where files in different ones were joined.
	ascii := make([]byte, 0, len(f.Data))
	for _, c := range f.Data {
		if c != 0 && c < 0x80 {
			ascii = append(ascii, c)
		}
	}
	text := lineEnds.Replace(string(ascii))
	marks := boundary.FindAllStringSubmatchIndex(text, -1)
	if len(marks) == 0 {
		return derBlocks(f.Data)
	}
	begins := func(i int) bool { return text[marks[i][2]] == 'B' }
	var blocks []block
	line, counted, end := 1, 0, 0
	for i := 0; i < len(marks); i++ {
		m := marks[i]
		line += strings.Count(text[counted:m[0]], "\n")
		counted = m[0]
		b := block{label: text[m[4]:m[5]], line: line}
		switch {
		case !begins(i):
			b.problem = "has no BEGIN line"
		case i+1 == len(marks) || begins(i+1):
			b.problem = "is cut off before its END line"
		default:
			i++
			before, body := text[end:m[0]], text[m[1]:marks[i][0]]
			b.encrypted = strings.HasPrefix(b.label, "ENCRYPTED") || strings.Contains(body, ",ENCRYPTED")
			der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(header.ReplaceAllString(body, "")), ""))
			switch {
			case strings.Trim(before[strings.LastIndexByte(before, '\n')+1:], " \t\"'") != "":
				b.problem = "is commented out, or has extra text before BEGIN" // a disabled authority must stay untrusted
			case err != nil:
				b.problem = "is damaged (not valid base64)"
			default:
				b.der = der
			}
		}
		end = marks[i][1]
		blocks = append(blocks, b)
	}
	return blocks
}

// derBlocks identifies a binary file. It returns nil for an unknown format.
func derBlocks(data []byte) (blocks []block) {
	if certs, err := x509.ParseCertificates(data); err == nil {
		for _, c := range certs {
			blocks = append(blocks, block{label: "CERTIFICATE", line: 1, der: c.Raw})
		}
		return blocks
	}
	if _, err := parseKey(data); err == nil {
		return []block{{label: "PRIVATE KEY", line: 1, der: data}}
	}
	var outer struct{ First, Second asn1.RawValue }
	if _, err := asn1.Unmarshal(data, &outer); err != nil {
		return nil
	}
	switch {
	case outer.First.Tag == asn1.TagInteger && string(outer.First.Bytes) == "\x03": // the version of RFC 7292
		return []block{{label: "PKCS12", line: 1}}
	case outer.First.Tag == asn1.TagOID:
		return []block{{label: "DER PKCS7", line: 1}}
	case outer.First.Tag == asn1.TagSequence && outer.Second.Tag == asn1.TagOctetString:
		return []block{{label: "ENCRYPTED PRIVATE KEY", line: 1, encrypted: true}}
	}
	return nil
}
