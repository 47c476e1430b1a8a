package api

// appendIndented is json.Indent with two spaces, for what json.Marshal has returned. It is much faster, since it need not validate.
func appendIndented(b, compact []byte) []byte {
	depth := 0
	for i := 0; i < len(compact); i++ {
		switch c := compact[i]; c {
		case '"':
			start := i
			i = closingQuote(compact, i)
			b = append(b, compact[start:i+1]...)
		case '{', '[':
			if next := compact[i+1]; next == '}' || next == ']' {
				b = append(b, c, next)
				i++
				continue
			}
			depth++
			b = appendNewline(append(b, c), depth)
		case '}', ']':
			depth--
			b = append(appendNewline(b, depth), c)
		case ',':
			b = appendNewline(append(b, c), depth)
		case ':':
			b = append(b, ':', ' ')
		default:
			b = append(b, c)
		}
	}
	return b
}

func closingQuote(text []byte, opening int) int {
	i := opening + 1
	for ; text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}

func appendNewline(b []byte, depth int) []byte {
	b = append(b, '\n')
	for range depth {
		b = append(b, ' ', ' ')
	}
	return b
}
