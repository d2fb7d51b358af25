// Package markup measures, escapes and repairs text in the formats that notification services accept.
package markup
