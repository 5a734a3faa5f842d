@rem Stands in for sh's exec on Windows. `npm start` needs exec, because Debian's sh does not pass npm's signals on to the server.
@%*
