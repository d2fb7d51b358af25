package model

import (
	"strconv"
	"strings"
)

// ShellQuote returns text as one argument for a shell. Every command that Tocsin suggests must pass its
// variable arguments through it, because administrators paste such commands.
//
// The result has no backtick and no line break, which would seem to end the command in a message.
func ShellQuote(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_=.:/@%+-"
	switch {
	case text != "" && strings.Trim(text, plain) == "":
		return text
	case strings.ContainsFunc(text, func(r rune) bool { return r == '`' || !strconv.IsGraphic(r) }):
		// No quote remains inside, so even a shell that lacks $'…' runs none of the text.
		escaped := strconv.Quote(text)
		return "$'" + strings.NewReplacer("`", `\140`, "'", `\047`).Replace(escaped[1:len(escaped)-1]) + "'"
	default:
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
}
