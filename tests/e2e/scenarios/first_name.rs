//! From the chart to a first name in three commands.
