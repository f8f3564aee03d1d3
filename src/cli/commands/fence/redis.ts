/** The fencing function for Redis 7 and later, and Valkey. */
export const REDIS_FENCE = `#!lua name=leasehold
-- Fencing tokens of leasehold. To remove this: FUNCTION DELETE leasehold
-- FCALL leasehold_fence 2 KEY_OF_THE_TOKEN KEY TOKEN COMMAND KEY [ARGUMENT...]
-- In Redis Cluster both keys need the same slot: use fence:{prices} with prices.

-- A client with a key prefix adds it to the declared keys, but not to the command.
-- Returns a declared key that the command does not use, if there is one.
local function unused_key(keys, arguments)
  if #arguments == 1 then return nil end
  local used = {}
  for index = 3, #arguments do used[arguments[index]] = true end
  for index = 2, #keys do
    if not used[keys[index]] then return keys[index] end
  end
end

redis.register_function('leasehold_fence', function(keys, arguments)
  local shown, highest = arguments[1], redis.call('GET', keys[1]) or ''
  if not string.match(shown or '', '^[1-9]%d*$') then
    return redis.error_reply('ERR the first argument has to be a fencing token')
  end
  local key = unused_key(keys, arguments)
  if key then
    return redis.error_reply('ERR the command does not use the declared key ' .. key
      .. ': a key prefix of the client does not apply to the command, so write ' .. key .. ' there')
  end
  -- Tokens are compared as text, because Lua's numbers are too small for them.
  if #highest > #shown or (#highest == #shown and highest > shown) then
    return redis.error_reply('STALE fencing token ' .. shown .. ': ' .. highest
      .. ' has been used since (' .. keys[1] .. ')')
  end
  redis.call('SET', keys[1], shown)
  if #arguments == 1 then return redis.status_reply('OK') end
  return redis.call(unpack(arguments, 2))
end)
`;
