package chronik

import (
	"regexp"
	"strconv"
)

var (
	quotedText = regexp.MustCompile(`'[^']*'|"[^"]*"|--.*`)
	otherQuote = regexp.MustCompile("[\\\\`[]|/\\*|\\$[\\w[:^ascii:]]*\\$") // with these, quotedText may be wrong
	place      = regexp.MustCompile(`::|\?\d*|[$:@][\w[:^ascii:]]+`)
)

// countPlaces numbers the parameters as the library does, which ignores further values. In doubt, it counts too many.
func countPlaces(statement string) (count int) {
	sure := !otherQuote.MatchString(statement)
	if sure {
		statement = quotedText.ReplaceAllString(statement, " ")
	}
	seen, highest := map[string]bool{}, 0
	for _, name := range place.FindAllString(statement, -1) {
		number, err := strconv.ParseUint(name[1:], 10, 16)
		highest = max(highest, int(number))
		switch {
		case name[0] == '?' && err == nil:
			count = max(count, int(number))
		case name == "?" || (name != "::" && !seen[name]):
			count++
		}
		seen[name] = sure
	}
	return max(count, highest)
}
