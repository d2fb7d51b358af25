package alerttest

// AwkwardTexts returns valid label names and values that a shell or a matcher treats specially.
func AwkwardTexts() []string {
	return []string{
		"host.name", "G1 Old Gen", " a ", "a,b", "a=b", "=a", "a=", "a, b=c", "a b=c", "~a", "a!", "a!~b", "-a", "{a}",
		`"a"`, `a"`, "it's", "`a`", "$HOME", "*", `C:\new\`, `\"`, "a\nb", "a\tb", "a\rb", "a\u00a0b", "50%+@/:",
		"größe", "主机", "👩\u200d🚒",
	}
}
