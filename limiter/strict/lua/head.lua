-- Chains of strict limits, or corrections. script.go joins the files of this folder, and doc.go derives what they do.
--
--   KEYS  for each step of each chain its key, the keys under its former ids, and then, for windows that have former ids, the base
--         of each, and last the keys of its estimates and of its lengths
--   ARGV  mode, now in microseconds ('' is the server's own), then the steps one after another: kind, flags, n, and what the kind reads.
--         '*' and a count begin that many chains, which have the same steps and differ only in their keys.
--   flags 1: soft, 2: never fits, 32: the first former key is created if it is missing, 64: there is a key of estimates,
--         128: there is a key of lengths, plus 4 for each former id
--   mode  take | peek | give | charge | renew | forget
--   reply now, and for each chain the step that refused (-1: none) and five numbers a step: see raw. Corrections have no such numbers.
--         A chain that has failed has only its error, or -2 if now is in no period that was passed.
--
-- Redis runs the whole script for every call, so each part is a function that runs only when a step needs it. Constructors list
-- the usual fields, because growing a table is slow. Adding 0 converts a string faster than tonumber does.
--
-- Numbers of Lua are exact up to 2^53. Whatever is added here stays below that.

local LONGEST, TOP = 2305843009213693, 9007199254740991 -- microseconds: 2^61 ns, the longest that anything is owed; 2^53 - 1

local KEYS, ARGV, call, format, match = KEYS, ARGV, redis.call, string.format, string.match
local mode, now = ARGV[1], ARGV[2] ~= '' and ARGV[2] + 0
if not now then
  local t = call('TIME')
  now = t[1] * 1000000 + t[2]
end

-- %d is faster than %.0f, but has only 32 bits on some servers.
local function text(n)
  if n == 0 then return '0' end
  if n < 1e9 and n > -1e9 then return format('%d', n) end
  if n < 0 or n > 4e15 then return format('%.0f', n) end -- Beyond this, the remainder could be rounded.
  local low = n % 1e9
  return format('%d%09d', (n - low) / 1e9, low)
end

local function ttl(us) return text((us + -us % 1000) / 1000 + 1000) end -- It rounds up, and adds a second.

-- The kinds of steps are nil until kindOf has defined them. Each has these functions:
--
--   parse  returns the step whose own arguments begin at ARGV[at], and the index after them
--   load   returns the bucket of a key
--   fits   reports whether the step fits the bucket, or with first, the bucket as it was loaded
--   raw    returns the five numbers of the reply
--   spend, give, save
local gcra, window, sliding, seats
