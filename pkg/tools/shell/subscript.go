package shell

import "strings"

// hideKeys lets the parser, which reads every subscript as arithmetic, accept keys such as
// ${port[web.service]} and ([/var]=1). Their punctuation passes as the bytes of parsable do, so
// that text which only looks like a subscript comes out unchanged.
func hideKeys(text string) string {
	var out strings.Builder
	done := 0
	for at := 0; ; {
		open := strings.IndexByte(text[at:], '[')
		if open < 0 {
			break
		}
		at += open + 1
		length := strings.IndexAny(text[at:], "[] \t\n'\"`()?\\;&|<>")
		if length < 2 || text[at+length] != ']' {
			continue
		}
		key, after := text[at:at+length], text[at+length+1:]
		isAssigned := strings.HasPrefix(after, "=") || strings.HasPrefix(after, "+=")
		isOdd := strings.ContainsAny(key, ".:@") || key[0] == '/'
		if !isAssigned && !endsInExpansion(text[:at-1]) || !isOdd && !needsExpansion(key) {
			continue
		}
		out.WriteString(text[done:at])
		done = at + length
		if !isOdd {
			out.WriteString(asWord(key, operators))
			continue
		}
		depth := 0
		for i, c := range []byte(key) {
			depth += strings.Count(key[i:i+1], "{") - strings.Count(key[i:i+1], "}")
			if depth == 0 && strings.IndexByte(".:@/", c) >= 0 && !strings.HasSuffix(key[:i], "$") {
				out.WriteRune(byteBase + rune(c))
			} else {
				out.WriteByte(c)
			}
		}
	}
	if done == 0 {
		return text
	}
	return out.String() + text[done:]
}

// endsInExpansion reports whether a text ends in ${name or ${#name.
func endsInExpansion(text string) bool {
	before := strings.TrimRight(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")
	return before != text && strings.HasSuffix(strings.TrimRight(before, "#!"), "${")
}
