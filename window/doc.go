// Package window describes windows of event time: when they start and end, how long they accept
// late records (grace), and how long they can be read afterwards (retention). State that is kept
// per window needs no other bound.
//
//	window.Tumbling(5 * time.Minute)                             // 10:00-10:05, 10:05-10:10, ...
//	window.Tumbling(time.Hour).Grace(10 * time.Minute)           // 10:00-11:00, open until 11:10
//	window.Hopping(time.Hour, 5 * time.Minute)                   // an hour, one every 5 minutes
//	window.Daily(berlin)                                         // calendar days
//	window.Daily(berlin).Offset(18 * time.Hour)                  // days from 18:00 to 18:00
//	window.Sliding(10 * time.Minute)                             // records at most 10 min apart
//	window.Sessions(30 * time.Minute).MaxLength(24 * time.Hour)  // until a pause above 30 min
//	window.Within(10 * time.Minute)                              // for joins
//
// The start of a window belongs to the window. As in Kafka Streams, the end belongs to it for
// sliding windows and sessions, but not for tumbling, hopping and calendar windows. All times are
// in milliseconds.
//
// No window starts before 1970. A hopping window that would start earlier is left out. The first
// calendar window starts on 1 January 1970 at midnight UTC. With an offset, the time from then to
// the first regular start is a window of its own.
//
// # Late records
//
// A record is late for a window if the window has already closed. Only stream time closes windows.
// It is the largest event time of all records, whatever their key, that have reached the operator
// in its partition. So each operator has its own: downstream of a filter, stream time may be
// earlier. It also waits for slower partitions and paths, and may follow other records once the
// operator has had none for 10 seconds. Only kolk.Config.CloseIdle moves it past the last record,
// by the wall clock.
//
//	tumbling, hopping, calendar   close when stream time reaches end + grace
//	sliding                       close when stream time passes end + grace
//	sessions                      close when stream time passes end + gap + grace
//
// A record can be late for one window and in time for another. A late record is dropped and counted
// as "late"; topology.OnDrop can send it to a topic. Unless you set a grace period, it is the delay
// of the topology plus a minute. With topology.NewUnordered it is zero, so a record that is one
// millisecond too late is dropped.
//
// A closed window does not change any more. It can be read until stream time is past its start by
// the retention; for a session, past its end. Stream time is committed with the offsets. So a
// window that was closed stays closed after a restart, or when its task moves to another instance.
//
// # Calendar windows
//
// Days, weeks, months, quarters and years follow the clocks of a time zone, given by its IANA name:
//
//	berlin, err := time.LoadLocation("Europe/Berlin")
//
// A day has 23 hours when the clocks go forward, and 25 when they go back. A day starts when the
// clocks first show its date:
//
//   - Where the clocks go forward at midnight, the day starts at one o'clock.
//   - Where the clocks go back over midnight, the repeated hour belongs to the new day.
//   - A date that a zone skipped has no window.
//
// Import time/tzdata if the program runs on machines without a time zone database. When the rules
// of a zone change, old and new databases give different windows after the change. So all instances
// should use the same database.
//
// # Mistakes
//
// The functions of this package never fail. Build reports what is wrong with a window, such as an
// advance larger than the size, together with all other errors of the topology.
package window
