-- Runs the chains. Their steps are parsed once, and get the keys and buckets of one chain after another.

if mode == 'renew' or mode == 'forget' then
  kindOf('c')[mode]()
  return {now, -1}
end

local lengths -- result of defineLengths, or nil
local reply = {now, -1, nil, nil, nil, nil, nil} -- It has room for one step.

-- parse returns the steps from ARGV[at] to the next '*', and the index of that. Their width is the number of a chain's keys.
local function parse(at)
  local steps = {nil, width = 0}
  while ARGV[at] and ARGV[at] ~= '*' do
    local flags, n = ARGV[at + 1] + 0, ARGV[at + 2] + 0
    local s
    s, at = kindOf(ARGV[at]).parse(at + 3)
    s.flags, s.n = flags, n
    local width = 1
    if flags % 32 >= 4 then
      s.formerCount = math.floor(flags % 32 / 4)
      s.baseCount = (s.kind == window or s.kind == sliding) and s.formerCount + 1 or 0
      s.mirror = flags % 64 >= 32
      width = width + s.formerCount + s.baseCount
      if not s.kind.inherit then defineInherit(s.kind) end
    end
    if flags % 128 >= 64 then
      kindOf('c')
      s.estimate = ARGV[at] == '1'
      s.lease, s.id = ARGV[at + 1] + 0, ARGV[at + 2]
      at = at + 3
      width = width + 1
    end
    if flags >= 128 then width = width + 1 end
    if flags >= 128 and mode == 'give' then
      s.charged = ARGV[at] + 0
      at = at + 1
    end
    if s.period == false then steps.skewed = true end
    steps.width = steps.width + width
    steps[#steps + 1] = s
  end
  return steps, at
end

-- open gives the steps their keys from KEYS[at] on, and loads their buckets. The first step with a key is the owner of its bucket.
local function open(steps, at)
  local owners, inherits = steps[2] and {}, false
  for i = 1, #steps do
    local s = steps[i]
    local key, flags = KEYS[at], s.flags
    s.key = key
    at = at + 1
    if s.formerCount then
      s.formers = {unpack(KEYS, at, at + s.formerCount - 1)}
      at = at + s.formerCount
      s.bases = {unpack(KEYS, at, at + s.baseCount - 1)}
      at = at + s.baseCount
      inherits = true
    end
    if flags % 128 >= 64 then
      s.estimates = KEYS[at]
      at = at + 1
    end
    if flags >= 128 then
      s.lengths = KEYS[at]
      at = at + 1
    end
    s.owner = owners and owners[key] or s
    if s.owner == s then
      if owners then owners[key] = s end
      local b = s.kind.load(key, s)
      local stored = s.lengths and (call('GET', s.lengths) or '')
      if stored and (stored ~= '' or (b.tag or s.tag) ~= s.tag) then
        lengths = lengths or defineLengths()
        b, s.copies = lengths.open(b, s, stored)
      elseif s.copies then
        s.copies = nil
      end
      s.bucket = b
    end
  end
  if not inherits then return end
  for _, s in ipairs(steps) do
    local own = s.owner.bucket
    if s.formers and not own.heir then
      local b = s.kind.inherit(own, s)
      b.converted = b.converted or own.converted -- A refusal must still store the copy of a new length.
      b.heir = true
      s.owner.bucket = b
    end
  end
end

-- save stores a bucket that has been charged with units, or refunded if they are negative.
local function save(b, s, units)
  s.kind.save(s.key, b, s)
  if s.owner.copies then lengths.share(s.owner.copies, b, s, units) end
  if not b.formers then return end
  for _, key in ipairs(b.formers) do s.kind.save(key, b, s, true) end
  for _, key in ipairs(b.bases or {}) do s.kind.save(key, b, s) end
end

-- judge reports whether a step fits, and writes its five numbers up to reply[at]. If it doesn't fit, the last is the sum of its estimates.
local function judge(s, at, first)
  local b, kind = s.owner.bucket, s.kind
  local neverFits = s.flags % 4 >= 2
  local ok = s.n == 0 or (not neverFits and kind.fits(b, s, first))
  reply[at - 4], reply[at - 3], reply[at - 2], reply[at - 1], reply[at] = kind.raw(b, s, ok, first)
  if not ok then reply[at] = s.estimates and seats.load(s.estimates).used or 0 end
  return ok
end

-- refuse ends a chain. The other steps say how they stand with nothing spent.
local function refuse(steps, refused, at)
  reply[at] = refused - 1
  for i = 1, #steps do
    if i ~= refused then judge(steps[i], at + 5 * i, true) end
  end
  for i = 1, #steps do
    local b = steps[i].owner.bucket
    if b.converted and mode == 'take' then -- It is stored under the new rate or window, with nothing spent.
      b.tat, b.f = b.tat0, b.f0
      b.used, b.added = b.used0, 0
      b.converted = false
      save(b, steps[i], 0)
    end
  end
end

-- decide takes or peeks at one chain, whose part of the reply begins at reply[at].
local function decide(steps, firstKey, at)
  open(steps, firstKey)
  local estimated -- steps that have spent an estimate, or nil
  for i = 1, #steps do
    local s = steps[i]
    local ok = judge(s, at + 5 * i)
    local isSoft = s.flags % 2 == 1
    if not ok and not isSoft then return refuse(steps, i, at) end
    if ok and s.n > 0 then
      local b = s.owner.bucket
      s.kind.spend(b, s)
      b.by, b.spent = s, (b.spent or 0) + s.n
      if s.estimate then
        estimated = estimated or {}
        estimated[#estimated + 1] = s
      end
    end
  end
  if mode == 'peek' then return end
  for i = 1, estimated and #estimated or 0 do -- They come first, so that an error here charges nothing.
    local s = estimated[i]
    local b = seats.load(s.estimates)
    s.ends = ends(s.kind, s.owner.bucket, s)
    seats.spend(b, s)
    seats.save(s.estimates, b, s)
  end
  for i = 1, #steps do
    local b = steps[i].owner.bucket
    if b.by == steps[i] then save(b, b.by, b.spent) end
  end
end

local run, stride = decide, 5
if mode == 'give' or mode == 'charge' then
  stride = 0
  function run(steps, firstKey)
    open(steps, firstKey)
    for _, s in ipairs(steps) do
      local b = s.owner.bucket
      if mode == 'give' then s.kind.give(b, s) else s.kind.spend(b, s) end
      save(b, s, mode == 'give' and -s.n or s.n)
    end
  end
end

local nextArg, nextKey, at = 3, 1, 2
while ARGV[nextArg] do
  local chains, steps = 1, nil
  if ARGV[nextArg] == '*' then
    chains = ARGV[nextArg + 1] + 0
    nextArg = nextArg + 2
  end
  steps, nextArg = parse(nextArg)
  for _ = 1, chains do
    reply[at] = -1
    local ok, failure = false, -2
    if not steps.skewed then ok, failure = pcall(run, steps, nextKey, at) end
    if ok then
      at = at + stride * #steps
    else
      reply[at] = type(failure) == 'table' and failure.err or failure
      -- A replica has written nothing, and this error makes the client drop its connection.
      if match(reply[at], 'READONLY ') then return {err = match(reply[at], 'READONLY .*')} end
    end
    at = at + 1
    nextKey = nextKey + steps.width
  end
end
if reply[at] then reply[at] = nil end -- A chain that has failed may have left numbers behind.
return reply
