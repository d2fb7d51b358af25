// - Matching skips a route without evaluating it if the alert lacks one of its required labels.
package route
