// A jump of more than two seconds is never followed before the next call of Clock.Judge.
package clock
