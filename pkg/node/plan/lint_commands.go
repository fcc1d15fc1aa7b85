package plan

import (
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// callWords returns the words of a command in a script, without sudo or exec before it. A word
// that the shell has yet to work out ends in "$".
func callWords(call *syntax.CallExpr) []string {
	words := lists.Map(call.Args, func(word *syntax.Word) string { return literalPrefix(word.Parts) })
	for len(words) > 1 && (words[0] == "sudo" || words[0] == "exec") && !strings.Contains(words[1], "=") {
		words = words[1:]
	}
	return words
}

func literalPrefix(parts []syntax.WordPart) (text string) {
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text += part.Value
		case *syntax.SglQuoted:
			text += part.Value
		case *syntax.DblQuoted:
			text += literalPrefix(part.Parts)
		default:
			text += "$"
		}
		if strings.HasSuffix(text, "$") {
			break
		}
	}
	return text
}

// probed returns the programs that a command looks for. A script that does so can do without them.
func probed(words []string) []string {
	switch {
	case words[0] == "which", words[0] == "type", words[0] == "hash":
		return words[1:]
	case words[0] == "command" && len(words) > 2 && strings.EqualFold(words[1], "-v"):
		return words[2:]
	}
	return nil
}
